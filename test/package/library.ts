import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../support/free-ports.ts'
import { CONSUMER } from './consumer.ts'
import { type Installed, run } from './installed.ts'
import type { PromisedNode } from './nodes.ts'

const TSC = fileURLToPath(new URL('../../node_modules/.bin/tsc', import.meta.url))
const STRICT = ['--noEmit', '--strict', '--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess']
const PROGRAMS = [
  { what: 'rollcall/core, with only the ECMAScript types', lib: 'es2024', types: '', files: ['core.ts'] },
  {
    what: 'rollcall, its client and its functions, with the DOM types',
    lib: 'es2024,dom',
    types: '',
    files: ['client.ts', 'functions.ts'],
  },
  {
    what: 'all entries, with the Node.js types',
    lib: 'es2024',
    types: 'node',
    files: Object.keys(CONSUMER).filter((name) => name.endsWith('.ts')),
  },
]

/** Writes the programs that use the package into its directory. */
export async function writeConsumer({ directory }: Installed): Promise<void> {
  for (const [name, text] of Object.entries(CONSUMER)) await writeFile(join(directory, name), text)
}

/** Checks the types of the programs and of every declaration that they use, with the strictest options. */
export function checkTypes(
  { directory }: Installed,
  { bin, resolution }: { bin: string; resolution: 'nodenext' | 'node16' | 'bundler' },
): void {
  const module = resolution === 'bundler' ? 'esnext' : resolution
  const whole = [...STRICT, '--skipLibCheck', 'false', '--target', 'es2024']
  for (const { what, lib, types, files } of PROGRAMS) {
    it(`${what}: ${resolution}`, async () => {
      const modules = ['--module', module, '--moduleResolution', resolution]
      const args = [...whole, ...modules, '--lib', lib, '--types', types, ...files]
      assert.equal(await run([TSC, ...args], { cwd: directory, bin }), '')
    })
  }
}

/** Runs the programs on a Node that strips types, and checks their results. */
export function checkLibrary({ directory }: Installed, { version, bin }: PromisedNode): void {
  async function resultOf(program: string, ...args: string[]): Promise<unknown> {
    const script = `import('./${program}').then(({ result }) => console.log(JSON.stringify(result)))`
    return JSON.parse(await run(['node', '-e', script, ...args], { cwd: directory, bin }))
  }

  it('is accepted by npm, with every dependency', async () => {
    await run(['npm', 'install', '--dry-run', '--offline', '--engine-strict'], { cwd: directory, bin })
  })

  it('has a command that npx finds', async () => {
    // Without --no, npx would download a missing package.
    const printed = await run(['npx', '--no', '-c', 'node --version && rollcall --help'], { cwd: directory, bin })
    const [runs, usage] = printed.split('\n')
    assert.equal(runs, `v${version}`)
    assert.match(usage ?? '', /^Usage: rollcall /)
  })

  it('makes a plan, through rollcall/core', async () => {
    const connect = [{ node: 'app@10.0.0.2', attempt: 1, reason: 'new' }]
    assert.deepEqual(await resultOf('core.ts'), { connect, intervalMs: 5_000 })
  })

  it('serves members, through rollcall/functions', async () => {
    const members = [{ node: 'app@10.0.0.2', status: 'up' }]
    const listed = ['app@10.0.0.1', 'app@10.0.0.3']
    assert.deepEqual(await resultOf('functions.ts'), {
      status: 200,
      members,
      listed,
      missing: ['@aws-sdk/client-ec2', 'pg'],
    })
  })

  it('plans and dials over a custom distribution, through rollcall/agent, and stops', async () => {
    assert.deepEqual(await resultOf('agent.ts'), { connected: ['app@10.0.0.2'], errors: [], formed: true })
  })

  it('connects two JavaScript nodes, through rollcall/agent', async () => {
    const mesh = { connected: ['b@127.0.0.1'], errors: [], back: ['a@127.0.0.1'], sum: 3 }
    assert.deepEqual(await resultOf('member.ts', String(await freePorts(1))), mesh)
  })
}
