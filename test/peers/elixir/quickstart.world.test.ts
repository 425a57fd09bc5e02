import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdir, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { runCli, startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { freePort } from '../../support/free-ports.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { startEpmd } from '../erlang/erlang.ts'

const run = promisify(execFile)
const ROOT = join(import.meta.dirname, '../../..')
const SHELLS = { elixir: 'iex', erlang: 'erl' }

describe('docs/guides/quickstart.md connects two nodes through a discovery function', { concurrency: true }, () => {
  for (const [language, shell] of Object.entries(SHELLS)) {
    test(`in ${language}`, { skip: missingPrograms('erl', shell), timeout: 600_000 }, async (t) => {
      const port = String(await freePort())
      const page = (await readDocument('docs/guides/quickstart.md')).replaceAll('8787', port)
      const commands = blocks(page, 'sh').flatMap((block) => block.trim().split('\n'))
      const [serve, status] = commands.flatMap((line) => /^node_modules\/\.bin\/rollcall (.*)/.exec(line)?.[1] ?? [])
      const [startClient, listPeers, result] = blocks(page, language)[0].split('\n')
      const epmd = await startEpmd()
      const directory = await temporaryDirectory({ 'rollcall.yaml': blocks(page, 'yaml')[0] })
      const cwd = directory.path
      const children: ChildProcess[] = []
      t.after(async () => {
        for (const child of children) process.kill(-(child.pid ?? assert.fail()), 'SIGKILL')
        await Promise.all([epmd.stop(), directory.remove()])
      })

      await mkdir(join(cwd, 'node_modules'))
      await symlink(ROOT, join(cwd, 'node_modules/rollcall'))
      await startCli([serve, '--port', port], { cwd }).says(/serving/)
      await run('sh', ['-c', commands.find((line) => line.includes('erlc'))], { cwd })

      const env = { ...process.env, ERL_EPMD_PORT: String(epmd.port), ERL_AFLAGS: '-start_epmd false' }
      for (const command of commands.filter((line) => line.startsWith(`${shell} `))) {
        const child = spawn('sh', ['-c', command], { cwd, detached: true, env, stdio: ['pipe', 'pipe', 'inherit'] })
        children.push(child)
        child.stdin.write(`${startClient}\n`)
      }
      const [, second] = children
      let printed = ''
      second.stdout.setEncoding('utf8').on('data', (text: string) => (printed += text))

      await until('the function to report a connected cluster', async () => {
        const response = await fetch(`http://127.0.0.1:${port}/v1/topologies/web/health`)
        const health = await response.json()
        return health.status === 'connected' && health.members.length === 2
      })
      second.stdin.write(`${listPeers}\n`)
      await until(`${listPeers} to print what the guide says`, () => printed.includes(result.slice(2)))
      assert.match((await runCli(status.split(' '), { cwd })).stdout, /^web: connected/)
    })
  }
})
