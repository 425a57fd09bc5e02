import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '../support/cli-process.ts'
import { missingPrograms } from '../support/programs.ts'

const DEMO = fileURLToPath(new URL('../../demo/demo.ts', import.meta.url))

describe('npm run demo', () => {
  const running = new Set<ChildProcess>()
  after(() => running.forEach((child) => child.kill('SIGKILL')))

  function start(args: readonly string[], env = process.env) {
    const child = spawn(process.execPath, [DEMO, ...args], { stdio: ['ignore', 'pipe', 'pipe'], env })
    running.add(child)
    const said = { stdout: '', stderr: '' }
    const { promise: isWhole, resolve } = Promise.withResolvers<void>()
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream].setEncoding('utf8').on('data', (chunk: string) => {
        said[stream] += chunk
        if (said.stdout.includes('kill -9 one of the pids')) resolve()
      })
    }
    const ended = new Promise<typeof said & { code: number | null }>((resolve, reject) => {
      child.on('error', reject)
      child.on('close', (code) => {
        running.delete(child)
        resolve({ code, ...said })
      })
    })
    return { child, isWhole, ended }
  }

  /** Plays the whole story. Then every process that the output names has ended, and the folder with the configs is gone. */
  async function requireStory(env: NodeJS.ProcessEnv, { story, processes }: { story: RegExp; processes: number }) {
    const { child, isWhole, ended } = start([], env)
    await Promise.race([isWhole, ended])
    child.kill('SIGINT')
    const { code, stdout, stderr } = await ended
    assert.deepEqual([code, stderr], [0, ''], stdout)
    assert.match(stdout, story)
    assert.ok(!stdout.includes('\x1b'))
    const pids = new Set([...stdout.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid)))
    assert.equal(pids.size, processes, stdout)
    for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' }, `${pid} still runs`)
    return stdout
  }

  it('connects Erlang nodes with one agent, and one that was killed again', {
    skip: missingPrograms('erl'),
  }, async () => {
    const story =
      /starts 5 Erlang nodes.*starts one agent for all of them: rollcall agent.*connected after \d+ ms.*kills ada.*still connected to each other.*starts ada again.*whole again after \d+ ms.*ended: /s
    const stdout = await requireStory(process.env, { story, processes: 7 })
    const [, file = ''] = /--config (\S+)/.exec(stdout) ?? []
    assert.match(file, /agent\.yaml$/)
    assert.equal(existsSync(file), false)
  })

  it('connects JavaScript nodes where there is no Erlang', async (t: TestContext) => {
    const folder = await temporaryFolder()
    t.after(() => folder.remove())
    await symlink(process.execPath, join(folder.path, 'node'))
    const story =
      /erl is not in the PATH.*starts 5 JavaScript nodes.*connected after \d+ ms.*kills ada.*whole again after \d+ ms.*ended: /s
    await requireStory({ ...process.env, PATH: folder.path }, { story, processes: 6 })
  })

  it('says what was missing if the time was too short', async () => {
    const { code, stderr } = await start(['--for', '10ms']).ended
    assert.equal(code, 1)
    assert.match(stderr, /^\[demo\] expected a mesh that formed and healed in time, missing: ada /)
  })

  it('prints its help, and a message for wrong options', async () => {
    const [help, wrong] = await Promise.all([start(['--help']).ended, start(['--for', 'soon']).ended])
    assert.deepEqual([help.code, wrong.code], [0, 2])
    assert.match(help.stdout, /^npm run demo \[-- --for 20s\]/)
    assert.match(wrong.stderr, /^\[demo\] --for: expected a duration like 250ms, 5s, 2m or 1h, got "soon"\n/)
  })
})
