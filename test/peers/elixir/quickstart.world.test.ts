import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { runCli, startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { startEpmd } from '../erlang/erlang.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const run = promisify(execFile)

/** The part of the quickstart that differs between languages. */
interface Language {
  /** Also the language tag of its code blocks. */
  readonly name: string
  readonly program: string
  /** Matches the commands that start its nodes. */
  readonly starts: RegExp
  /** Its comment marker, if the guide has an expression to type into the first node. */
  readonly comment?: string
  /** Writes the files that its nodes need. */
  readonly prepare?: (directory: string, page: string) => Promise<void>
}

const LANGUAGES: readonly Language[] = [
  { name: 'elixir', program: 'iex', starts: /^iex /, comment: '#' },
  { name: 'erlang', program: 'erl', starts: /^erl /, comment: '%' },
  { name: 'gleam', program: 'gleam', starts: / gleam run$/, prepare: createGleamProject },
]

/** Unlike that of `gleam new`, this project needs no package from Hex. */
async function createGleamProject(directory: string, page: string): Promise<void> {
  await mkdir(join(directory, 'src'))
  await writeFile(join(directory, 'gleam.toml'), 'name = "app"\n')
  await writeFile(join(directory, 'src/app.gleam'), blocks(page, 'gleam').join(''))
}

describe('docs/guides/quickstart.md connects two nodes with a controller', () => {
  for (const { name, program, starts, comment, prepare } of LANGUAGES) {
    test(`in ${name}`, { skip: missingPrograms('erl', program), timeout: 120_000 }, async (t) => {
      const page = await readDocument('docs/guides/quickstart.md')
      const commands = blocks(page, 'sh').flatMap((block) => block.trim().split('\n'))
      const [config = ''] = blocks(page, 'yaml')
      const epmd = await startEpmd()
      const directory = await temporaryDirectory({ 'rollcall.yaml': config })
      const children: ChildProcess[] = []
      t.after(async () => {
        for (const child of children) process.kill(-(child.pid ?? assert.fail()), 'SIGKILL')
        await Promise.all([epmd.stop(), directory.remove()])
      })
      const env = { ERL_EPMD_PORT: String(epmd.port), ERL_AFLAGS: '-start_epmd false' }

      await prepare?.(directory.path, page)
      const printed: string[] = []
      for (const [index, command] of commands.filter((line) => starts.test(line)).entries()) {
        const child = spawn('sh', ['-c', command], {
          cwd: directory.path,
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

      const subcommands = commands.flatMap((line) => /^npx rollcall (.*?) *(?:#|$)/.exec(line)?.[1] ?? [])
      assert.deepEqual(subcommands, ['plan', 'agent'])
      const plan = await runCli(['plan'], { cwd: directory.path, env })
      assert.equal(plan.code, 0, plan.stderr)
      assert.match(plan.stdout, /two@127\.0\.0\.1/)
      await startCli(['agent'], { cwd: directory.path, env }).says(/"type":"formed"/)

      const [first] = children
      if (comment === undefined) {
        await until('the first node to print the second one', () => /two@127\.0\.0\.1/.test(printed[0] ?? ''))
        return
      }
      const [typed = '', expected = ''] = blocks(page, name)[0]?.trim().split('\n') ?? []
      first?.stdin?.write(`${typed}\n`)
      await until(`${typed} to print what the guide says`, () =>
        (printed[0] ?? '').includes(expected.replace(`${comment} `, '')),
      )
    })
  }
})
