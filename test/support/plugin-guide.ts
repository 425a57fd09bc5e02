import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { blocks, readDocument } from './documents.ts'
import { serveLoopback } from './loopback.ts'

/** The files that docs/guides/plugins.md shows, by name, and its two configs. */
export async function readPluginGuide() {
  const page = await readDocument('docs/guides/plugins.md')
  const block = (language: string, index: number) =>
    blocks(page, language)[index] ?? assert.fail(`docs/guides/plugins.md has no ${language} block ${index}`)
  return {
    'hosts.mjs': block('js', 0),
    'inventory.ts': block('ts', 0),
    'inventory-watch.mjs': block('js', 1),
    'package.json': block('json', 0),
    fileConfig: block('yaml', 0),
    packageConfig: block('yaml', 1),
  }
}

/** The long-polling API of the guide. It holds a request for the current version until `list` is called. */
export async function serveInventory(t: TestContext, ips: readonly string[]) {
  let current = { version: 1, hosts: ips.map((ip) => ({ ip })) }
  const held: (() => void)[] = []
  const { url } = await serveLoopback(t, (request, response) => {
    const respond = () => void response.end(JSON.stringify(current))
    if (request.url?.includes(`version=${current.version}&`)) held.push(respond)
    else respond()
  })
  return {
    url,
    list(next: readonly string[]): void {
      current = { version: current.version + 1, hosts: next.map((ip) => ({ ip })) }
      for (const respond of held.splice(0)) respond()
    },
  }
}
