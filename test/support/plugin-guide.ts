import assert from 'node:assert/strict'
import { blocks, readDocument } from './documents.ts'

/** The files that docs/guides/plugins.md shows, by name, and its two configs. */
export async function readPluginGuide() {
  const page = await readDocument('docs/guides/plugins.md')
  const block = (language: string, index: number) =>
    blocks(page, language)[index] ?? assert.fail(`docs/guides/plugins.md has no ${language} block ${index}`)
  return {
    'hosts.mjs': block('js', 0),
    'inventory.ts': block('ts', 0),
    'package.json': '{ "type": "module" }',
    fileConfig: block('yaml', 0),
    packageConfig: block('yaml', 1),
  }
}
