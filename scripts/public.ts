import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openapiDocument } from '../functions/api/openapi.ts'
import { ASSETS } from '../runtime/page/assets.ts'

// Writes functions/public: the files that a Worker serves without any code. So no bundle needs the schema generator.
const folder = join(import.meta.dirname, '../functions/public')

/** Leaves a file alone that has this text already: a running test or `wrangler dev` may be reading it. */
function write(name: string, text: string): void {
  const file = join(folder, name)
  if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text)
}

mkdirSync(folder, { recursive: true })
for (const [path, { body }] of Object.entries(ASSETS)) write(path, body)
write('openapi.json', `${JSON.stringify(openapiDocument(), null, 2)}\n`)
