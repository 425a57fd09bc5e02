// Runs `rollcall doctor` on a setup with one fault, and checks the finding against the test and against the manual.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { CheckResult } from '../../cli/doctor/check.ts'
import { runCli } from './cli-process.ts'

const PAGES = ['docs/guides/troubleshooting', 'docs/reference/errors']
  .map((page) => readFileSync(new URL(`../../${page}.md`, import.meta.url), 'utf8'))
  .join('')
const SIGNS = { ok: '√', warning: '!', error: '×' }

/** A config with one fault, and what doctor must report about it. */
export interface BrokenSetup {
  /** An object is written as YAML. */
  readonly config: string | object
  readonly env?: Readonly<Record<string, string>>
  /** The group of the check, its sign and its code: `node × cookie_rejected`. */
  readonly finding: string
  /** What the message must contain: names, values, and the option or command to use. */
  readonly facts: readonly string[]
}

/**
 * Runs `rollcall doctor` in `directory`. The fault must be its only finding, apart from the agent that is not running.
 * The troubleshooting page or the error reference must have a row for its code.
 */
export async function requireFinding(
  fault: string,
  directory: string,
  { config, env, finding, facts }: BrokenSetup,
): Promise<void> {
  const text = typeof config === 'string' ? config : stringify(config)
  await writeFile(join(directory, 'rollcall.yaml'), text)
  const ended = await runCli(['doctor', '--json'], { cwd: directory, ...(env && { env }) })
  assert.equal(ended.stderr, '')
  const { checks } = JSON.parse(ended.stdout) as { checks: (CheckResult & { group: string })[] }
  // The agent's summary names the same node as the line with the cause.
  const causes = checks.filter((check) => check.group !== 'agent' || check.code !== 'not_connected')
  const found = causes.filter((check) => check.status !== 'ok' && check.code !== 'agent_unreachable')
  assert.equal(found.length, 1, JSON.stringify(found, undefined, 2))
  const [{ group, status, code, message } = assert.fail()] = found
  assert.equal(`${group} ${SIGNS[status]} ${code}`, finding, message)
  assert.equal(ended.code, status === 'error' ? 1 : 0)
  for (const fact of facts) assert.ok(message.includes(fact), `"${fact}" is missing from: ${message}`)
  // A code of a family, such as dns_servfail, is named in the second cell.
  const row = new RegExp(`^(\\| [^|]*){1,2}\`${code}\``, 'm')
  assert.ok(row.test(PAGES), `The manual has no row ${code} for: ${fault}`)
}
