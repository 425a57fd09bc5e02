import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisedNodes } from '../../package/nodes.ts'
import { missingPrograms } from '../../support/programs.ts'
import type { Form } from './bundle.ts'

const { dirname: here } = import.meta
const WORKERD = join(here, '../../node_modules/wrangler/node_modules/.bin/workerd')
const PEERS = join(here, '../../peers/node_modules')

// Without any permission: the core needs no files, network or environment.
const DENO = ['run', '--no-prompt', '--no-config', '--no-lock']
const CHROMIUM = [
  '--headless',
  '--dump-dom',
  // Otherwise it prints the page once it is loaded, even if the script still runs. Virtual time passes at once while nothing happens.
  '--virtual-time-budget=60000',
  '--disable-gpu',
  // Otherwise Chromium refuses to run as root. It runs only these tests.
  '--no-sandbox',
  // In containers, /dev/shm is small.
  '--disable-dev-shm-usage',
  // Otherwise it logs many errors about the missing desktop.
  '--log-level=3',
  // Otherwise it contacts its maker's servers.
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--host-resolver-rules=MAP * ~NOTFOUND',
]

/** A runtime that the core supports. */
export interface Host {
  readonly name: string
  readonly program: string
  readonly form: Form
  /** The arguments to run `file`. The runtime may write to `directory`. */
  readonly run: (file: string, directory: string) => readonly string[]
  /** Whether to skip it: `false`, or a line that says what to install. */
  readonly missing: string | false
}

/** All supported runtimes. With `PEERS=required` a missing one is an error. */
export function hosts(): readonly Host[] {
  const all: Host[] = [
    ...promisedNodes().map(({ bin, missing }): Host => {
      return { name: 'Node', program: join(bin, 'node'), form: 'script', run: (file) => [file], missing }
    }),
    { ...installed('Deno', join(PEERS, '.bin/deno')), form: 'script', run: (file) => [...DENO, file] },
    { ...installed('Bun', join(PEERS, '.bin/bun')), form: 'script', run: (file) => ['run', file] },
    { ...installed('workerd', WORKERD), form: 'worker', run: (file) => ['test', file] },
    {
      name: 'Chromium',
      program: 'chromium',
      form: 'page',
      run: (file, directory) => [...CHROMIUM, `--user-data-dir=${directory}/chromium`, `file://${file}`],
      missing: missingPrograms('chromium'),
    },
  ]
  const { missing: unported } = installed('the ports of assert and buffer', join(PEERS, 'assert'))
  return all.map((host) => ({ ...host, missing: host.missing === false ? unported : host.missing }))
}

/** A tool that npm installs, with what to do if it is missing. */
export function installed(name: string, program: string): Pick<Host, 'name' | 'program' | 'missing'> {
  if (existsSync(program)) return { name, program, missing: false }
  const line = `needs ${name}: run ${program.startsWith(PEERS) ? '(cd test/peers && npm ci)' : 'npm run check'}`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this run ${line}`)
  return { name, program, missing: line }
}
