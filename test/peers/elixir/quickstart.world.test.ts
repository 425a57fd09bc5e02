import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { runCli, temporaryFolder } from '../../support/cli-process.ts'
import { blocks } from '../../support/documents.ts'
import { startEpmd } from '../erlang/erlang.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const run = promisify(execFile)

/** How a guide is followed here. */
interface Way {
  readonly guide: string
  readonly program: string
  /** The language of the expression that is typed into the first node, and the sign of a comment in it. */
  readonly expression?: readonly [language: string, comment: string]
  /** Replaces a command of the guide. */
  readonly start?: (command: string, page: string) => string
}

const WAYS: readonly Way[] = [
  { guide: 'elixir', program: 'iex', expression: ['elixir', '#'] },
  { guide: 'erlang', program: 'erl', expression: ['erlang', '%'] },
  { guide: 'gleam', program: 'erl', start: asErlang },
]

/** There is no Gleam here, so Erlang makes the calls that the program makes. */
function asErlang(command: string, page: string): string {
  const calls = [...page.matchAll(/@external\(erlang, "(\w+)", "(\w+)"\)/g)].map(
    ([, module, name]) => `${module}:${name}`,
  )
  const [nodes, display, sleep] = calls
  assert.equal(calls.length, 3)
  const program = `F = fun F() -> ${display}(${nodes}()), ${sleep}(1000), F() end, F().`
  return command.replace('gleam run', `erl -noshell -eval '${program}'`)
}

describe('a new user follows the quickstart', () => {
  for (const { guide, program, expression, start = (command: string) => command } of WAYS) {
    test(`of ${guide} to the letter`, { skip: missingPrograms('erl', program), timeout: 120_000 }, async (t) => {
      const page = await readFile(join(import.meta.dirname, `../../../docs/quickstart-${guide}.md`), 'utf8')
      const commands = blocks(page, 'sh').flatMap((block) => block.trim().split('\n'))
      const [config = ''] = blocks(page, 'yaml')
      const epmd = await startEpmd()
      const folder = await temporaryFolder({ 'rollcall.yaml': config })
      const children: ChildProcess[] = []
      t.after(async () => {
        for (const child of children) process.kill(-(child.pid ?? assert.fail()), 'SIGKILL')
        await Promise.all([epmd.stop(), folder.remove()])
      })
      const env = { ERL_EPMD_PORT: String(epmd.port), ERL_AFLAGS: '-start_epmd false' }

      const printed: string[] = []
      for (const [index, command] of commands.filter((line) => /^(iex|erl|ERL_FLAGS)\b/.test(line)).entries()) {
        const child = spawn('sh', ['-c', start(command, page)], {
          cwd: folder.path,
          detached: true,
          env: { ...process.env, ...env },
          stdio: ['pipe', 'pipe', 'inherit'],
        })
        children.push(child)
        printed[index] = ''
        child.stdout.setEncoding('utf8').on('data', (text: string) => (printed[index] += text))
      }
      assert.equal(children.length, 2)
      await until('both nodes to be registered', async () => {
        const { stdout } = await run('epmd', ['-port', String(epmd.port), '-names'])
        return /name one .*name two |name two .*name one /s.test(stdout)
      })

      const ours = commands.filter((line) => line.startsWith('npx rollcall '))
      assert.ok(ours.length > 0)
      for (const line of ours) {
        const { code, stderr } = await runCli(line.split(' ').slice(2), { cwd: folder.path, env })
        assert.equal(code, 0, `${line}: ${stderr}`)
      }
      const [first] = children
      if (expression === undefined) {
        await until('the first node to print the second one', () => /two@127\.0\.0\.1/.test(printed[0] ?? ''))
        return
      }
      const [language, comment] = expression
      const [typed = '', promised = ''] = blocks(page, language)[0]?.trim().split('\n') ?? []
      first?.stdin?.write(`${typed}\n`)
      await until(`${typed} to print what the guide says`, () =>
        (printed[0] ?? '').includes(promised.replace(`${comment} `, '')),
      )
    })
  }
})
