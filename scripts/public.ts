// Generates functions/public, the static assets of a Worker. Generating them ahead of time keeps the schema generator out of every bundle.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openapiDocument } from '../functions/openapi/document.ts'
import { ASSETS } from '../runtime/page/assets.ts'

const directory = join(import.meta.dirname, '../functions/public')

/** Skips the write if the file is up to date: a running test or `wrangler dev` may be reading it. */
function write(name: string, text: string): void {
  const file = join(directory, name)
  if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text)
}

mkdirSync(directory, { recursive: true })
for (const [path, { body }] of Object.entries(ASSETS)) write(path, body)
write('openapi.json', `${JSON.stringify(openapiDocument(), null, 2)}\n`)
