import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import openapi from '../../../functions/public/openapi.json' with { type: 'json' }
import { configJsonSchema } from '../../../cli/config/schema.ts'
import { newReleaseDirectory } from '../release-directory.ts'
import { agentLines } from './agent.ts'
import { commandLines } from './commands.ts'
import { httpLines } from './http.ts'
import { type Schema, schemaLines } from './schema.ts'
import { entriesOf, readTypes, type TypeSurface } from './types.ts'

const ROOT = join(import.meta.dirname, '../../..')

/** Everything that a user of this version can refer to by name. */
export interface Surface {
  /** Lines, by the name of their file in `surface/`. */
  readonly lines: Readonly<Record<string, readonly string[]>>
  readonly types: TypeSurface
}

/** Reads the surface of this checkout. Call `types.close` at the end. */
export async function readSurface(): Promise<Surface> {
  const config = configJsonSchema() as Schema
  const { paths, metrics } = await agentLines()
  return {
    lines: {
      config: schemaLines(config, '', { document: config, use: 'given' }),
      commands: await commandLines(),
      http: [...httpLines(openapi), ...paths],
      metrics,
      names: [...errorCodes(), ...variables()],
    },
    types: readTypes(join(ROOT, 'test/released/tsconfig.json'), entriesOf(ROOT)),
  }
}

// test/docs/errors.test.ts checks that this page has every code.
function errorCodes(): string[] {
  const rows = readFileSync(join(ROOT, 'docs/reference/errors.md'), 'utf8').matchAll(/^\| (`.*?) \|/gm)
  return [...rows].flatMap(([, codes = '']) => [...codes.matchAll(/`(.+?)`/g)].map(([, code]) => `code ${code}`))
}

function variables(): string[] {
  const files = globSync('{core,runtime,beam,sources,clients,functions,agent,cli}/**/*.ts', { cwd: ROOT })
  const code = files.map((file) => readFileSync(join(ROOT, file), 'utf8')).join('\n')
  const names = code.matchAll(/(?:\benv\.|\benv\['|'(?=ROLLCALL_|RELEASE_))([A-Z][A-Z0-9_]+)/g)
  return [...names].map(([, name]) => `variable ${name}`)
}

// As a program, this file writes the surface of a new release.
if (import.meta.main) {
  const directory = join(newReleaseDirectory(process.argv[2]), 'surface')
  const { lines, types } = await readSurface()
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, '../ended.txt'), '', { flag: 'a' })
  for (const [name, each] of Object.entries({ ...lines, types: types.lines() })) {
    const all = new Set(each)
    // A line with a mark says that the field exists, too.
    const told = [...all].filter((line) => !all.has(`${line}?`) && !all.has(`${line}!`))
    writeFileSync(join(directory, `${name}.txt`), `${told.toSorted().join('\n')}\n`)
  }
  types.close()
}
