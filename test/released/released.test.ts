import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, relative } from 'node:path'
import { after, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parseAllDocuments } from 'yaml'
import { readStateFile } from '../../agent/run/state-file.ts'
import { createLog } from '../../agent/run/log.ts'
import { matches } from '../../core/common/glob.ts'
import { parseConfig } from '../../core/config/config.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import { openObjectState } from '../../functions/stores/object-state.ts'
import { exampleEnv as env } from '../support/documents.ts'
import { missingPrograms } from '../support/programs.ts'
import { createMemoryLog } from '../support/scripted.ts'
import { loadApi, refusedOf } from './accepted/probe.ts'
import { linesOf, valuesOf } from './difference.ts'
import { listReleases } from './release-directory.ts'
import { openStored, restoreTable } from './stores.ts'
import { readSurface } from './surface/surface.ts'

// Each release's directory has what users wrote for it, and what they stored with it. All of it must go on working: if
// a test here fails, change the product, or name what ends in ended.txt. What several releases have recorded is checked
// under the last of them: see difference.ts.

// When the registries in `data/` were last asked.
const STORED_AT = Date.UTC(2026, 0, 1, 0, 0, 5)

const releases = listReleases()
const { lines: today, types } = await readSurface()
after(() => types.close())
const api = await loadApi(join(import.meta.dirname, '../..'))

// Scripts and programs start `rollcall`, and that starts `node`.
process.env.PATH = [join(import.meta.dirname, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)

test('releases.txt lists every release, and the newest has its recordings', () => {
  const directories = readdirSync(import.meta.dirname).filter((name) => /^\d/.test(name))
  assert.deepEqual(releases.toSorted(), directories.toSorted())
  const newest = join(import.meta.dirname, releases.at(-1) ?? '')
  for (const file of ['surface/types.txt', 'accepted/shapes.txt', 'accepted/values.json'])
    assert.ok(existsSync(join(newest, file)), file)
})

for (const release of releases) {
  const directory = join(import.meta.dirname, release)
  const filesIn = (part: string) => {
    const names = existsSync(join(directory, part)) ? readdirSync(join(directory, part)) : []
    return names.map((name) => [name, join(directory, part, name)] as const)
  }
  const ended = new Map(
    linesOf(join(directory, 'ended.txt')).map((line) => {
      const [, what = '', reason] = /^(.*?) # (.+)$/.exec(line) ?? []
      return [what, reason ?? assert.fail(`${release}/ended.txt: expected "what # reason", got ${line}`)]
    }),
  )

  const patterns = [...ended.keys()]
  const notEnded = (lines: readonly string[]) =>
    [...new Set(lines)].filter((line) => !patterns.some((pattern) => matches(pattern, line)))

  describe(`what ${release} accepted`, () => {
    const shapes = linesOf(join(directory, 'accepted/shapes.txt'))
    const values = valuesOf(directory)

    test('objects and calls need no new member or argument', () => {
      assert.deepEqual(notEnded(shapes.flatMap(types.newlyRequired).map((path) => `required ${path}`)), [])
    })

    test('members are read without a new check for undefined', () => {
      assert.deepEqual(notEnded(shapes.flatMap(types.newlyOptional).map((path) => `optional ${path}`)), [])
    })

    for (const [kind, refused] of Object.entries(refusedOf(api, values))) {
      test(`${kind} are still accepted`, async () => assert.deepEqual(notEnded(await refused()), []))
    }
  })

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
      // A program checks its own responses, and a script ends with 0.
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
    for (const [file, path] of readdirSync(directory)
      .filter((part) => part.startsWith('data'))
      .flatMap(filesIn)) {
      const name = relative(directory, path)
      const open = openStored[file]
      if (open !== undefined) {
        const skip = file === 'postgres.sql' && missingPrograms('postgres')
        test(`is the registry in ${name}`, { skip }, async (t) => {
          const registry = await open(path, t)
          const { members } = await registry.look(STORED_AT)
          assert.deepEqual(members, JSON.parse(readFileSync(join(path, '../members.json'), 'utf8')))
          const leasesFile = join(path, '../leases.json')
          if (existsSync(leasesFile))
            assert.deepEqual(await registry.leases(), JSON.parse(readFileSync(leasesFile, 'utf8')))
          const reportsFile = join(path, '../reports.json')
          if (!existsSync(reportsFile)) return
          const reports = JSON.parse(readFileSync(reportsFile, 'utf8'))
          for (const { node } of members) assert.deepEqual(await registry.reportOf(node), reports[node])
        })
      } else if (file === 'durable-object-saved.json') {
        test(`is a usable cache in ${name}, whose rows only their own version reads`, (t) => {
          t.mock.method(Date, 'now', () => STORED_AT)
          return assertUsableCache(path)
        })
      } else if (file === 'paused-state.json') {
        test(`is the state of a paused agent in ${name}`, async () => {
          const { saved, isPaused } = await readStateFile(path, createLog('silent'))
          assert.deepEqual({ ...saved, paused: isPaused }, JSON.parse(readFileSync(path, 'utf8')))
        })
      } else if (file.endsWith('state.json')) {
        test(`is the state in ${name}, but for names that have ended`, () => {
          const written: unknown = JSON.parse(readFileSync(path, 'utf8'))
          assert.deepEqual(
            parseState(written),
            withoutNames(written, (text) => notEnded([`name ${text}`]).length === 0),
          )
        })
      }
    }
  })
}

async function assertUsableCache(path: string): Promise<void> {
  const storage = await restoreTable(path, 'saved')
  const readRows = () => storage.sql.exec('SELECT key, value FROM saved').toArray()
  const rows = readRows().map(({ key, value }) => ({ key, ...JSON.parse(String(value)) }))
  const log = createMemoryLog()
  const saved = openObjectState(storage, log)
  for (const { key, value } of rows) assert.deepEqual(saved.get(key), value)

  saved.set('new', 1, 1_000)
  assert.equal(openObjectState(storage, log).get('new'), 1)
  assert.equal(readRows().length, rows.length + 1)
  assert.deepEqual(log.lines, [])
}

async function runScript(path: string): Promise<void> {
  const cwd = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
  try {
    await promisify(execFile)('sh', [path], { cwd })
  } finally {
    await rm(cwd, { recursive: true })
  }
}

function withoutNames(state: unknown, hasEnded: (name: string) => boolean): unknown {
  const isOld = (text: unknown) => typeof text === 'string' && hasEnded(text)
  return JSON.parse(JSON.stringify(state), (name, value: unknown) => {
    if (isOld(name)) return undefined
    return Array.isArray(value) ? value.filter((each) => !isOld(each)) : value
  })
}
