// The package entry `rollcall/functions/node`: the function as an HTTP server on Node, Bun or Deno.
import { type Served, type ServeOptions, startServer } from './hosts/node/server.ts'

export type { Served, ServeOptions } from './hosts/node/server.ts'

/**
 * Starts an HTTP server for the function. Throws `auth_not_configured`, `config`, `port_in_use` or `listen`, and for the file of a registry
 * `store_locked` or `store_not_opened`.
 *
 * @example
 * const raw = { auth: 'local', topologies: { web: { sources: [{ registry: {} }] } } }
 * const server = await serve({ config: parseConfig(raw, { file: 'inline', env: process.env }), port: 8787 })
 * console.log(`${server.url}/v1/topologies/web/members`)
 * await server.close()
 */
export async function serve(options: ServeOptions): Promise<Served> {
  const { url, close } = await startServer(options)
  return { url, close }
}
