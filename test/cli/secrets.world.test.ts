import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import * as fc from 'fast-check'
import { main } from '../../cli/program.ts'
import { resolveConfig } from '../../cli/config/config.ts'
import { createAgent } from '../../agent/index.ts'
import { createExecDistribution } from '../../agent/distributions/exec.ts'
import { createLog } from '../../agent/run/log.ts'
import { parseConfig } from '../../core/config/config.ts'
import { serve } from '../../functions/node.ts'
import { soon } from '../support/until.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { serveDatabase, serveEcho } from '../support/repeating-servers.ts'
import { fill, programs, requireHidden, secret, secretOptions } from './secret-config.ts'

// A run takes seconds, so a failure is not shrunk.
const RUNS = { numRuns: 3, seed: 20_261_224, endOnFailure: true }
const COMMANDS = [['look', '--for', '100ms'], ['look', '--json', '--for', '100ms'], ['plan'], ['doctor'], ['status']]
const REPORTS = ['', 'healthz', 'readyz', 'metrics', 'v1/plan', 'v1/mesh', 'v1/status']

/** Everything that this process writes to stdout and stderr until the end of the test. */
function listen(t: TestContext): () => string {
  let text = ''
  for (const stream of [process.stdout, process.stderr]) {
    const write = stream.write.bind(stream)
    // The test runner sends its own messages as buffers.
    t.mock.method(stream, 'write', (chunk: string | Uint8Array) => {
      if (typeof chunk !== 'string') return write(chunk)
      text += chunk
      return true
    })
  }
  return () => text
}

test('whatever a secret is made of, nothing that rollcall prints, writes or serves has a part of it', async (t) => {
  const url = await serveEcho(t)
  const database = await serveDatabase(t)
  const printed = listen(t)
  const texts = fc.array(secret, { minLength: secretOptions.length, maxLength: secretOptions.length })
  await fc.assert(
    fc.asyncProperty(texts, async (given) => {
      const { agent: raw, served, secrets, port } = await fill(given, url, database)
      const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(raw) })
      const seen: Record<string, string> = {}
      try {
        const file = join(directory.path, 'rollcall.yaml')
        const at = { file, env: {} }
        let log = ''
        const note = createLog('debug', { write: (line) => (log += line) })
        const config = parseConfig(
          { ...raw, agent: { ...(raw.agent as object), state: join(directory.path, 'state.json') } },
          at,
        )
        const agent = createAgent(config, { log: note })
        const failing = new Set(
          config.topologies['web']?.sources.map(({ id }) => id).filter((id) => !id.startsWith('gossip')),
        )
        const { promise: failed, resolve } = Promise.withResolvers<void>()
        agent.on('source_failed', ({ source = '' }) => void (failing.delete(source) && failing.size === 0 && resolve()))
        await agent.start()
        await soon(`a failure of ${[...failing].join()}`, failed, 30_000)
        const headers = { Authorization: `Bearer ${config.agent.token}` }
        for (const path of REPORTS)
          seen[path] = await (await fetch(`http://127.0.0.1:${port}/${path}`, { headers })).text()
        await Promise.all(COMMANDS.map((command) => main([...command, '--debug', '--config', file])))
        await agent.stop()
        // The servers did repeat them.
        for (const hidden of [/wrong password \*\*\*/, /\(token\)/]) assert.match(log, hidden)
        seen['the log'] = log
        seen['the state'] = await readFile(join(directory.path, 'state.json'), 'utf8')
        log = ''
        const server = await serve({ config: parseConfig({ ...served, auth: 'none' }, at), port: 0, log: note })
        for (const path of ['', 'v1/topologies', 'v1/topologies/web/members', 'readyz'])
          seen[`function /${path}`] = await (await fetch(`${server.url}/${path}`)).text()
        await server.close()
        seen['the log of the function'] = log
      } finally {
        await directory.remove()
      }
      seen['the commands'] = printed()
      for (const [where, text] of Object.entries(seen)) {
        assert.ok(text.length > 0, where)
        requireHidden(text, secrets, where)
      }
    }),
    RUNS,
  )
})

test('rollcall config hides them too', async (t) => {
  const texts = await fc.sample(secret, { numRuns: secretOptions.length, seed: RUNS.seed })
  const { agent, served, secrets } = await fill(texts, 'http://host', await serveDatabase(t))
  for (const raw of [agent, served]) {
    requireHidden(JSON.stringify(resolveConfig(raw, { file: 'rollcall.yaml', env: {} })), secrets, 'config')
  }
})

test('the programs that connect, disconnect and list show no part of their arguments', async () => {
  assert.deepEqual(programs, ['connect', 'disconnect', 'list'])
  const signal = new AbortController().signal
  await fc.assert(
    fc.asyncProperty(secret, async (text) => {
      // Each program says that it has no such file.
      const exec = Object.fromEntries(programs.map((name) => [name, ['cat', `${name}${text}`, '{node}']]))
      const topologies = { web: { sources: [{ static: { nodes: ['peer@host'] } }] } }
      const raw = { node: 'a@host', distribution: { exec }, topologies }
      const config = parseConfig(raw, { file: 'rollcall.yaml', env: {} })
      assert.ok(config.distribution && 'exec' in config.distribution)
      const distribution = createExecDistribution(config.distribution.exec, { self: 'a@host' })
      for (const call of [
        () => distribution.connect('peer@host', { signal }),
        () => distribution.disconnect('peer@host', { reason: 'absent', signal }),
        () => distribution.list(),
      ]) {
        const error = await call().then(
          () => assert.fail('the program did not fail'),
          (thrown: Error) => thrown,
        )
        requireHidden(`${error.message} ${error.stack}`, [text], 'a message')
      }
      requireHidden(JSON.stringify(resolveConfig(raw, { file: 'rollcall.yaml', env: {} })), [text], 'config')
    }),
    { numRuns: 20, seed: RUNS.seed },
  )
})

test('no URL in a config takes credentials or a query, and the error shows none of them', () => {
  for (const address of [
    'https://me:canary@host',
    'https://canary@host',
    'https://me:7#canary@host',
    'https://me:can ary"canary@host',
    'me:canary@host',
    'https://host/?key=canary',
    'https://host/#canary',
  ]) {
    for (const source of [
      { function: { url: address } },
      { consul: { service: 'web', url: address } },
      { rancher: { url: address } },
      { http: { url: address, host: '{ip}' } },
      { http: { url: 'https://host', host: '{ip}', token: { url: address } } },
      { kubernetes: { service: 'web', server: address } },
      { ec2: { endpoint: address } },
    ]) {
      const config = { topologies: { web: { sources: [source] } } }
      assert.throws(
        () => parseConfig(config, { file: 'rollcall.yaml', env: {} }),
        ({ message }: Error) => /\.(url|server|endpoint): /.test(message) && !/canary/.test(message),
        JSON.stringify(source),
      )
    }
  }
})
