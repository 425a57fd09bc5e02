// Reads the shell steps of the release workflow, and runs them as GitHub's runner does.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { parse } from 'yaml'
import { run } from '../package/installed.ts'

interface Step {
  readonly name?: string
  readonly run?: string
  readonly env?: Readonly<Record<string, string>>
}

/** Where a step runs, and what started it. */
export interface Runner {
  readonly cwd: string
  readonly tag: string
  /** The values of the workflow's expressions, such as `vars.NPM_SCOPE`. The others are empty. */
  readonly context?: Readonly<Record<string, string>>
  readonly env?: Readonly<Record<string, string>>
}

const WORKFLOW = new URL('../../.github/workflows/release.yml', import.meta.url)
const jobs: Record<string, { steps?: Step[] }> = parse(readFileSync(WORKFLOW, 'utf8')).jobs

/** The commit of the tag. */
export const COMMIT = 'a'.repeat(40)

/** Runs all shell steps of a job. */
export async function runJob(job: string, runner: Runner): Promise<void> {
  for (const step of jobs[job]?.steps ?? assert.fail(`no job ${job}`)) {
    if (step.run !== undefined) await execute(step, runner, [])
  }
}

/** Runs the step whose name starts with `name`. It inherits only PATH, so it has none of the user's credentials. */
export function runStep(name: string, runner: Runner): Promise<string> {
  const steps = Object.values(jobs).flatMap((job) => job.steps ?? [])
  const step = steps.find((each) => each.name?.startsWith(name)) ?? assert.fail(`no step ${name}`)
  return execute(step, runner, ['-i', `HOME=${runner.cwd}`, `PATH=${dirname(process.execPath)}:${process.env.PATH}`])
}

function execute(
  step: Step,
  { cwd, tag, context = {}, env }: Runner,
  envArguments: readonly string[],
): Promise<string> {
  const variables = Object.entries({
    CI: 'true',
    GITHUB_REF_NAME: tag,
    GITHUB_SHA: COMMIT,
    GITHUB_SERVER_URL: 'https://github.example',
    GITHUB_REPOSITORY: 'acme/rollcall',
    ...step.env,
    ...env,
  })
  const expand = (value: string) => value.replaceAll(/\$\{\{ (\S+) \}\}/g, (_, key: string) => context[key] ?? '')
  const assignments = variables.map(([name, value]) => `${name}=${expand(value)}`)
  const command = ['env', ...envArguments, ...assignments, 'bash', '--norc', '-ec', step.run ?? ''] as const
  return run(command, { cwd, bin: dirname(process.execPath) })
}
