import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
// A directory imports only from itself and from earlier layers. The directories of one layer do not import each other.
const LAYERS = [['core'], ['runtime'], ['sources', 'clients', 'beam'], ['functions', 'agent'], ['cli']]
// The protocol is an independent library. It may only use these modules of the core.
const BEAM_NEEDS = [
  'core/common/backoff.ts',
  'core/common/error.ts',
  'core/common/host-port.ts',
  'core/common/excerpt.ts',
  'core/model/dial-errors.ts',
  'core/model/node-name.ts',
  'core/common/glob.ts',
]

// Packages, and the globals that would give a pure module time, chance or I/O.
const IMPURE =
  /\bfrom '[^.].*'|\b(?:Date|Math\.random|performance|crypto|process|globalThis|console|Promise|async|await|fetch|set(?:Timeout|Interval|Immediate)|queueMicrotask)\b/g

const modules = new Map(
  LAYERS.flat()
    .flatMap(filesIn)
    .map((file) => [file, importsOf(file)]),
)

function filesIn(directory: string): string[] {
  const entries = readdirSync(join(ROOT, directory), { recursive: true, withFileTypes: true })
  return entries.flatMap((entry) => {
    return entry.isFile() && entry.name.endsWith('.ts') ? [join(entry.parentPath, entry.name).slice(ROOT.length)] : []
  })
}

/** The project's modules that a module imports, including types and lazy imports, which the linter does not check. */
function importsOf(file: string): string[] {
  const code = readFileSync(join(ROOT, file), 'utf8')
  const paths = [...code.matchAll(/\b(?:from|import)\s*\(?\s*'(\.[^']+\.ts)'/g)].map(([, path = '']) => path)
  return paths.map((path) => join(file, '..', path))
}

function layerOf(file: string): string {
  return file.split('/', 1)[0] ?? ''
}

test('imports go in one direction, from the command line towards the core', () => {
  const wrong = [...modules].flatMap(([file, imports]) => {
    const allowed = [
      layerOf(file),
      ...LAYERS.slice(
        0,
        LAYERS.findIndex((layer) => layer.includes(layerOf(file))),
      ).flat(),
    ]
    return imports.filter((path) => !allowed.includes(layerOf(path))).map((path) => `${file} imports ${path}`)
  })
  assert.deepEqual(wrong, [])
})

test('the Erlang protocol imports from the core only what any library would need', () => {
  const needed = [...modules].flatMap(([file, imports]) => (layerOf(file) === 'beam' ? imports : []))
  const core = [...new Set(needed.filter((path) => layerOf(path) === 'core'))]
  assert.deepEqual(
    core.filter((path) => !BEAM_NEEDS.includes(path)),
    [],
  )
})

/** What each entry of a directory imports among its siblings. A subdirectory is one entry, with everything below it. */
function importsBetweenSiblings(): Map<string, Set<string>> {
  const graph = new Map<string, Set<string>>()
  for (const [file, imports] of modules) {
    for (const imported of imports) {
      const [own, other] = [file.split('/'), imported.split('/')]
      const depth = own.findIndex((name, index) => name !== other[index]) + 1
      const from = own.slice(0, depth).join('/')
      graph.set(from, (graph.get(from) ?? new Set<string>()).add(other.slice(0, depth).join('/')))
    }
  }
  return graph
}

test('no imports form a cycle between the files and directories of any directory, types included', () => {
  const graph = importsBetweenSiblings()
  const done = new Set<string>()
  const cycles: string[] = []
  function visit(entry: string, path: readonly string[]): void {
    if (path.includes(entry)) cycles.push([...path.slice(path.indexOf(entry)), entry].join(' -> '))
    if (path.includes(entry) || done.has(entry)) return
    for (const next of graph.get(entry) ?? []) visit(next, [...path, entry])
    done.add(entry)
  }
  for (const entry of graph.keys()) visit(entry, [])
  assert.deepEqual(cycles, [])
})

test("the agent's state machine is pure: it imports only the core, and has no clock, randomness, promise or environment", () => {
  const files = [...modules.keys()].filter((file) => file.startsWith('agent/state/'))
  assert.ok(files.includes('agent/state/step.ts'))
  const wrong = files.flatMap((file) => {
    const code = readFileSync(join(ROOT, file), 'utf8').replaceAll(/\/\*[^]*?\*\/|(?<=^|\s)\/\/ .*/gm, '')
    const imports = modules.get(file)?.filter((path) => !/^(core|agent\/state)\//.test(path)) ?? []
    return [...imports, ...(code.match(IMPURE) ?? [])].map((found) => `${file} uses ${found}`)
  })
  assert.deepEqual(wrong, [])
})

// What a built-in plugin may import besides its own files and the pure core. These are types, and helpers that get
// nothing from the agent, so a user's plugin can have the same. The agent's HTTP client and its events are not
// among them.
const PLUGIN_NEEDS = [
  'agent/plugins/plugin.ts',
  'beam/etf/codec.ts',
  'beam/etf/term.ts',
  'runtime/clock.ts',
  'runtime/http/body.ts',
  'runtime/pem-file.ts',
  'runtime/http/failure.ts',
  'runtime/http/node-fetch.ts',
  'runtime/stream.ts',
  'runtime/value-file.ts',
  'runtime/with-timeout.ts',
  'sources/shared/basename.ts',
  'sources/shared/heartbeats.ts',
  'sources/shared/rate-limit.ts',
  'sources/source.ts',
]

for (const name of ['gossip', 'kubernetes', 'rancher']) {
  test(`the ${name} plugin takes from the agent only the public interface`, () => {
    const directory = `agent/plugins/${name}/`
    // source.ts hands the plugin to the adapter.
    const files = [...modules.keys()].filter((file) => file.startsWith(directory) && file !== `${directory}source.ts`)
    assert.ok(files.includes(`${directory}plugin.ts`))
    const isAllowed = (path) => files.includes(path) || layerOf(path) === 'core' || PLUGIN_NEEDS.includes(path)
    const wrong = files.flatMap((file) =>
      modules.get(file).flatMap((path) => (isAllowed(path) ? [] : `${file} imports ${path}`)),
    )
    assert.deepEqual(wrong, [])
    assert.ok(modules.get(`${directory}source.ts`).includes('agent/plugins/adapter.ts'))
  })
}
