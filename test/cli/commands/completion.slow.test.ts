import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { missingPrograms } from '../../support/programs.ts'
import { runCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

const execute = promisify(execFile)

// What follows a beginning of a command line, in every shell.
const CASES: readonly [readonly string[], readonly string[]][] = [
  [['sta'], ['status']],
  [['look', '--j'], ['--json']],
  [['once', '--config', 'rollcall.yaml', '--st'], ['--state']],
  [['--log-level', 'wa'], ['warn']],
  [['completion', 'f'], ['fish']],
  [['init', 'k'], ['kubernetes']],
  [['agent', '--config', 'my'], ['my config.yaml']],
]

const cwd = await directoryWith({ after }, { 'my config.yaml': '' })

describe('rollcall completion', () => {
  /** The path of the script for a shell. */
  async function scriptOf(shell: string): Promise<string> {
    const { code, stdout } = await runCli(['completion', shell], { cwd })
    assert.equal(code, 0)
    const path = join(cwd, `completion.${shell}`)
    await writeFile(path, stdout)
    return path
  }

  async function run(program: string, ...args: string[]): Promise<string> {
    return (await execute(program, args, { cwd, timeout: 30_000, killSignal: 'SIGKILL' })).stdout
  }

  it('completes commands, options, their values and files in bash', async () => {
    const script = await scriptOf('bash')
    for (const [words, expected] of CASES) {
      const code = `source "$0"; COMP_WORDS=(rollcall "$@"); COMP_CWORD=$#; _rollcall; printf '%s\\n' "\${COMPREPLY[@]}"`
      const found = (await run('bash', '--norc', '-c', code, script, ...words)).trimEnd().split('\n')
      assert.deepEqual(found, expected, words.join(' '))
    }
  })

  it('does the same in fish', { skip: missingPrograms('fish') }, async () => {
    const script = await scriptOf('fish')
    for (const [words, expected] of CASES) {
      const line = ['rollcall', ...words].join(' ')
      const found = (await run('fish', '--no-config', '-c', `source '${script}'; complete -C '${line}'`)).trimEnd()
      // A description follows each word after a tab, and fish quotes a space.
      const texts = found.split('\n').map((each) => each.replace(/\t.*/, '').replaceAll('\\ ', ' '))
      assert.deepEqual(texts, expected, line)
    }
  })

  it('does the same in zsh', { skip: missingPrograms('zsh') }, async () => {
    const script = await scriptOf('zsh')
    for (const [words, [expected = '']] of CASES) {
      // Only an interactive zsh completes, so it gets a terminal. There a space in a name has a backslash, so look for the last word.
      const code = `zmodload zsh/zpty
        zpty shell zsh -f -i
        zpty -w shell "PS1='> '; autoload -Uz compinit; compinit -u -D; source $1; print LOA''DED"
        zpty -r shell text '*LOADED*'
        zpty -w -n shell "rollcall $2"$'\\t'
        zpty -r shell text "*$3*" && print found
        zpty -d shell`
      const found = await run('zsh', '-f', '-c', code, 'zsh', script, words.join(' '), expected.replace(/.* /, ''))
      assert.equal(found, 'found\n', words.join(' '))
    }
  })
})
