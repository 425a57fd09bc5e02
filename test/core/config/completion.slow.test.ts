// Asks the compiler's language server what an editor would offer inside the argument of parseConfig.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { createDirectory } from '../../support/directory.ts'
import { until } from '../../support/until.ts'

const ROOT = join(import.meta.dirname, '../../..')
const IMPORT = `import { parseConfig } from ${JSON.stringify(join(ROOT, 'core/index.ts'))}`
const compilerOptions = { strict: true, module: 'nodenext', allowImportingTsExtensions: true, noEmit: true, types: [] }

/** Opens a file with these lines after the import. Returns a function that sends a request about it. */
async function openInEditor(t: TestContext, lines: readonly string[]) {
  const text = [IMPORT, ...lines].join('\n')
  const directory = await createDirectory(t, { 'tsconfig.json': JSON.stringify({ compilerOptions }), 'app.mts': text })
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc')
  const server = spawn(process.execPath, [tsc, '--lsp', '--stdio'], { stdio: ['pipe', 'pipe', 'ignore'] })
  t.after(() => server.stdin.end())
  const responses = new Map()
  let unread = Buffer.alloc(0)
  let lastId = 0

  function send(message: object): void {
    const body = JSON.stringify({ jsonrpc: '2.0', ...message })
    server.stdin.write(`Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`)
  }

  async function request(method: string, params: object) {
    const id = ++lastId
    send({ id, method, params })
    await until(`the response to ${method}`, () => responses.has(id))
    return responses.get(id)
  }

  server.stdout.on('data', (chunk) => {
    unread = Buffer.concat([unread, chunk])
    for (;;) {
      const [head, length] = /^Content-Length: (\d+)\r\n\r\n/.exec(unread.toString('latin1', 0, 40)) ?? []
      if (head === undefined || unread.length < head.length + Number(length)) return
      const { id, method, result } = JSON.parse(unread.toString('utf8', head.length, head.length + Number(length)))
      unread = unread.subarray(head.length + Number(length))
      if (method === undefined) responses.set(id, result)
      else if (id !== undefined) send({ id, result: null })
    }
  })
  const uri = pathToFileURL(join(directory, 'app.mts')).href
  await request('initialize', { processId: process.pid, rootUri: pathToFileURL(directory).href, capabilities: {} })
  send({ method: 'initialized', params: {} })
  send({
    method: 'textDocument/didOpen',
    params: { textDocument: { uri, languageId: 'typescript', version: 1, text } },
  })
  return (method: string, params = {}) => request(method, { textDocument: { uri }, ...params })
}

test('an editor completes the keys of a config at every level', async (t) => {
  const inTopology = (text: string) => `{ topologies: { web: { ${text} } } }`
  // The cursor is at the |.
  const offers = Object.entries({
    '{ | }': 'topologies',
    '{ distribution: { beam: { | } } }': 'cookie',
    "{ distribution: { beam: { mode: '|' } } }": 'controller',
    '{ auth: [{ | }] }': 'sha256',
    [inTopology('|')]: 'interval',
    [inTopology("policy: { misses: '${MISSES}', | }")]: 'grace',
    [inTopology('mesh: { | }')]: 'degree',
    [inTopology('sources: [{ | }]')]: 'kubernetes',
    [inTopology('sources: [{ dns: { | } }]')]: 'query',
    [inTopology('sources: [{ registry: { | } }]')]: 'ttl',
    [inTopology('sources: [{ static: { nodes: [{ | }] } }]')]: 'meta',
  }).map(([config, expected]) => ({ call: `parseConfig(${config})`, expected }))
  const ask = await openInEditor(
    t,
    offers.map(({ call }) => call.replace('|', '')),
  )
  for (const [index, { call, expected }] of offers.entries()) {
    const completion = await ask('textDocument/completion', {
      position: { line: index + 1, character: call.indexOf('|') },
    })
    const labels = completion?.items.map(({ label }) => label.replace(/\?$/, '')) ?? []
    assert.ok(labels.includes(expected), `${call} offers ${labels.slice(0, 20).join()}`)
  }
})

test('a parsed config, a variable in place of a number and a plugin compile', async (t) => {
  const ask = await openInEditor(t, [
    "parseConfig(JSON.parse('{}') as unknown)",
    'parseConfig({} as Record<string, unknown>)',
    "parseConfig({ topologies: { web: { sources: [{ static: { nodes: '${NODES}' } }], policy: { misses: '${N}' } } } })",
    "parseConfig({ topologies: { web: { sources: [{ './own.ts': { url: 'a' } }] } } })",
    "const config = { topologies: { web: { sources: ['none'] } }, log: { level: 'warn' } }",
    'parseConfig(config)',
  ])
  assert.deepEqual((await ask('textDocument/diagnostic')).items, [])
})
