// Checks the commands in the guides for deploying a discovery function, and the arithmetic behind the documented costs.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { runInNewContext } from 'node:vm'
import { parse } from 'yaml'
import { parseConfig } from '../../core/config/config.ts'
import { readDeployment } from '../../cli/deploy/index.ts'
import { blocks, PLACEHOLDER, sectionOf } from '../support/documents.ts'
import { missingPrograms } from '../support/programs.ts'
import { directoryWith } from '../cli/set-up.ts'
import { runCli, startCli } from '../support/cli-process.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const UNIT = 'infra/systemd/function.service'
// Each way to deploy a discovery function with one block of commands: its page, and its section there.
const DEPLOYMENTS = [
  ['docs/guides/function-deploy.md', 'Cloudflare Workers'],
  ['docs/guides/function-deploy.md', 'AWS Lambda'],
  ['docs/guides/self-hosting.md', 'systemd'],
  ['infra/README.md', 'Lambda from a clone'],
  ['infra/README.md', 'Worker from a clone'],
  ['infra/README.md', 'Docker'],
] as const
// `name   1 + 2 = 3`: a name in words, followed only by numbers and operators.
const SUM = /^ *[A-Za-z][\w, -]*? +([\d(][\d.()*/+ -]*) = ([\d.]+)$/
const run = promisify(execFile)

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8')
}

function section(path: string, title: string): string {
  return sectionOf(read(path), title)
}

/** The lines of the section's first shell block, without comments. */
function commands(page: string, title: string): string[] {
  const [block = ''] = blocks(section(page, title), 'sh')
  return block
    .trim()
    .split('\n')
    .map((line) => line.replace(/\s+# .*$/, ''))
}

function sharedConfig(): string {
  return blocks(section('docs/guides/function.md', 'Authentication'), 'yaml')[0] ?? ''
}

describe('the deployment guides', () => {
  test('have a config that every host accepts', () => {
    const config = sharedConfig().replace(PLACEHOLDER, 'a1'.repeat(32))
    const origin = { file: 'function.md', env: {} }
    assert.deepEqual(Object.keys(parseConfig(parse(config), origin).topologies), ['web'])
    assert.deepEqual(readDeployment(config, origin).variables, [])
  })

  test('keep the leases in the StateDirectory of the systemd unit', () => {
    const text = section('docs/guides/self-hosting.md', 'systemd')
    const directory = /^StateDirectory=(.+)$/m.exec(read(UNIT))?.[1]
    assert.ok(text.includes(`file: /var/lib/${directory}/`))
  })

  test('refer only to npm scripts that exist', () => {
    const scripts = ['package.json', 'infra/aws/package.json'].flatMap((file) =>
      Object.keys(JSON.parse(read(file)).scripts),
    )
    const text = DEPLOYMENTS.map(([page]) => read(page)).join('')
    const names = [...text.matchAll(/npm run ([\w-]+)/g)].map(([, name = '']) => name)
    assert.ok(names.length > 5)
    for (const name of names) assert.ok(scripts.includes(name), name)
  })
})

describe('the costs', () => {
  const worksheet = read('docs/design/costs.txt')

  test('are calculated correctly in docs/design/costs.txt', () => {
    const lines = worksheet.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
    assert.ok(lines.length > 5)
    for (const line of lines) {
      const [, expression = assert.fail(`Not a calculation: ${line}`), result = ''] = SUM.exec(line) ?? []
      const decimals = result.split('.')[1]?.length ?? 0
      assert.ok(Math.abs(runInNewContext(expression) - Number(result)) <= 0.5 * 10 ** -decimals + 1e-9, line)
    }
  })

  test('in docs/design/performance.md are those results', () => {
    const results = [...worksheet.matchAll(/^(?: *sum|endpoint,|NAT) .* = ([\d.]+)$/gm)]
    const prices = [...section('docs/design/performance.md', 'Costs').matchAll(/\$(\d+(?:\.\d+)?)/g)]
    const amountOf = ([, amount]) => Number(amount)
    assert.deepEqual(prices.map(amountOf), results.map(amountOf))
  })
})

test('ExecStart of the systemd unit starts the function, and each check with curl gets the members with a new token', {
  skip: missingPrograms('curl'),
}, async (t) => {
  const cwd = await directoryWith(t)
  const { stdout: printed } = await runCli(['token'], { cwd })
  const token = /^token\s+(\S+)$/m.exec(printed)?.[1] ?? assert.fail(`No token in: ${printed}`)
  const entry = /^ +- \{ name: agents.*$/m.exec(printed)?.[0] ?? assert.fail(`No auth entry in: ${printed}`)
  await writeFile(join(cwd, 'rollcall.yaml'), sharedConfig().replace(/^ +- \{ name: agents.*$/m, entry))
  const [, line = ''] = /^ExecStart=\/usr\/bin\/env rollcall (.*)$/m.exec(read(UNIT)) ?? []
  const args = line
    .replace('/etc/rollcall', cwd)
    .replace(/\$\{BIND\}/, '127.0.0.1')
    .replace(/\$\{PORT\}/, '0')
    .split(' ')
  const [, served] = await startCli(args, { cwd }).says(/listens on (http:\/\/127\.0\.0\.1:\d+)\./)

  for (const [page, title] of DEPLOYMENTS) {
    const command = (commands(page, title).at(-1) ?? '').replace('http://127.0.0.1:8787', served)
    // test/package/first-deploy.world.test.ts runs the checks that need connected nodes.
    if (!command.startsWith('curl')) continue
    // Lambda's URL ends with a slash, a Worker's URL does not.
    for (const url of [served, `${served}/`]) {
      const env = { PATH: process.env.PATH, ROLLCALL_TOKEN: token, URL: url }
      const { stdout } = await run('sh', ['-c', command], { env })
      const nodes = JSON.parse(stdout).members.map(({ node }) => node)
      assert.deepEqual(nodes, ['app@10.0.0.5', 'app@10.0.0.6'], `${page}, ${title}`)
    }
  }
})

test('no guide passes a setting to cdk on the command line, which the next deployment would undo', () => {
  const pages = globSync(['README.md', '{docs,examples}/**/*.md', 'infra/*.md'], { cwd: ROOT })
  const passing = pages.filter((page) => /[ `]-c \w+=/.test(readFileSync(join(ROOT, page), 'utf8')))
  assert.deepEqual(passing, [])
})
