import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { after, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parseAllDocuments } from 'yaml'
import { parseConfig } from '../../core/config/config.ts'
import { isNodeName } from '../../core/model/node-name.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import { exampleEnv as env } from '../support/documents.ts'
import { missingPrograms } from '../support/programs.ts'
import { openStored } from './stores.ts'
import { readSurface } from './surface/surface.ts'

// Each folder beside this file has what users wrote for one release, and what they stored with it. All of it must go on working. A folder
// only grows: if a test here fails, change the program, or name what ends in ended.txt.

// When the registries in `data/` were last asked.
const STORED_AT = Date.UTC(2026, 0, 1, 0, 0, 5)

const releases = readdirSync(import.meta.dirname).filter((name) =>
  existsSync(join(import.meta.dirname, name, 'surface')),
)
const { lines: today, types } = await readSurface()
after(() => types.close())

// Scripts and programs start `rollcall`, and that starts `node`.
process.env.PATH = [join(import.meta.dirname, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)

function linesOf(file: string): string[] {
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
}

for (const release of releases) {
  const folder = join(import.meta.dirname, release)
  const filesIn = (part: string) => {
    const names = existsSync(join(folder, part)) ? readdirSync(join(folder, part)) : []
    return names.map((name) => [name, join(folder, part, name)] as const)
  }
  const ended = new Map(
    linesOf(join(folder, 'ended.txt')).map((line) => {
      const [, what = '', reason] = /^(.*?) # (.+)$/.exec(line) ?? []
      return [what, reason ?? assert.fail(`${release}/ended.txt: expected "what # reason", got ${line}`)]
    }),
  )

  describe(`what was written for ${release}`, () => {
    for (const [file, path] of filesIn('surface')) {
      test(`can refer to everything in ${file}`, () => {
        const now = new Set(today[file.replace('.txt', '')])
        const isThere = (line: string) => (file === 'types.txt' ? types.has(line) : now.has(line))
        assert.deepEqual(
          linesOf(path).filter((line) => !isThere(line) && !ended.has(line)),
          [],
        )
      })
    }

    for (const [file, path] of filesIn('programs')) {
      // A program checks its own answers, and a script ends with 0.
      test(`runs: ${file}`, () => (file.endsWith('.sh') ? runScript(path) : import(path)))
    }

    for (const [file, path] of filesIn('configs')) {
      const read = () => {
        for (const each of parseAllDocuments(readFileSync(path, 'utf8'))) parseConfig(each.toJS(), { file, env })
      }
      if (ended.has(file)) test(`is refused now: ${file}`, () => assert.throws(read, { code: 'config' }))
      else test(`is a config: ${file}`, read)
    }
  })

  describe(`what was stored with ${release}`, () => {
    for (const [file, path] of filesIn('data')) {
      const open = openStored[file]
      if (open !== undefined) {
        const skip = file === 'postgres.sql' && missingPrograms('postgres')
        test(`is the registry in ${file}`, { skip }, async (t) => {
          const { members } = await (await open(path, t)).look(STORED_AT)
          assert.deepEqual(members, JSON.parse(readFileSync(join(folder, 'data/members.json'), 'utf8')))
        })
      } else if (file.endsWith('state.json')) {
        test(`is the state in ${file}, but for names that are none any more`, () => {
          const written: unknown = JSON.parse(readFileSync(path, 'utf8'))
          assert.deepEqual(parseState(written), withoutOldNames(written))
        })
      }
    }
  })
}

async function runScript(path: string): Promise<void> {
  const cwd = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
  try {
    await promisify(execFile)('sh', [path], { cwd })
  } finally {
    await rm(cwd, { recursive: true })
  }
}

function withoutOldNames(state: unknown): unknown {
  const isOld = (text: unknown) => typeof text === 'string' && text.includes('@') && !isNodeName(text)
  return JSON.parse(JSON.stringify(state), (name, value: unknown) => {
    if (isOld(name)) return undefined
    return Array.isArray(value) ? value.filter((each) => !isOld(each)) : value
  })
}
