import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** The packages of this directory's package.json. */
export const MODULES = join(import.meta.dirname, 'node_modules')

/** The version of Deno that Supabase's runtime is built on. */
export const OLDEST_DENO = join(MODULES, `deno-${process.arch}-oldest/deno`)

/** The path of one of their commands. */
export function toolOf(name: string): string {
  return join(MODULES, '.bin', name)
}

/** Whether to skip a test that needs them: `false`, or a line that says what to install. */
export function missingTools(): string | false {
  if (existsSync(toolOf('pm2'))) return false
  const line = 'needs PM2, Jest and others: run npm ci in test/peers/javascript'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}
