import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { CheckResult } from '../../cli/doctor/check.ts'
import { runCli } from './cli-process.ts'

const PAGE = readFileSync(new URL('../../docs/guides/troubleshooting.md', import.meta.url), 'utf8')
const SIGNS = { ok: '√', warning: '!', error: '×' }

/** A config with one fault, and what the page shows in place of the paths and ports of a test. */
export interface BrokenSetup {
  /** An object is written as YAML. */
  readonly config: string | object
  readonly env?: Readonly<Record<string, string>>
  readonly shown?: Readonly<Record<string, string>>
}

/**
 * Runs `rollcall doctor` in `folder`. The fault must be the only thing that it finds, apart from the agent that does not run. The page
 * docs/guides/troubleshooting.md must have both in a row.
 */
export async function requireRow(
  fault: string,
  folder: string,
  { config, env, shown = {} }: BrokenSetup,
): Promise<void> {
  const text = typeof config === 'string' ? config : stringify(config)
  await writeFile(join(folder, 'rollcall.yaml'), text)
  const { code, stdout, stderr } = await runCli(['doctor', '--json'], { cwd: folder, ...(env && { env }) })
  assert.equal(stderr, '')
  const { checks } = JSON.parse(stdout) as { checks: (CheckResult & { group: string })[] }
  // The agent's summary names the same node as the line with the cause.
  const causes = checks.filter((check) => check.group !== 'agent' || check.code !== 'not_connected')
  const found = causes.filter((check) => check.status !== 'ok' && check.code !== 'agent_unreachable')
  assert.equal(found.length, 1, JSON.stringify(found, undefined, 2))
  const [{ status, message } = assert.fail()] = found
  assert.equal(code, status === 'error' ? 1 : 0)
  // A distribution port is another one at each start.
  const line = Object.entries({ [`${folder}/`]: '', ...shown }).reduce(
    (changed, [seen, written]) => changed.replaceAll(seen, written),
    `${SIGNS[status]} ${message.replace(/\bport \d+/, 'port 9100')}`,
  )
  const row = `| ${fault} | ${line} |`
  assert.ok(PAGE.includes(row), `expected this row in docs/guides/troubleshooting.md:\n${row}`)
}
