// Validates the config, bundles the handler, and synthesizes the stack of stack.ts. The options `config`, `name`,
// `alarmTopic` and `concurrency` are CDK context. They belong in cdk.json, because the next deployment undoes a `-c`.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Annotations, App } from 'aws-cdk-lib'
import { RollcallError } from '../../core/index.ts'
import { bundle } from './bundle.ts'
import { createStack, type Workload } from './stack.ts'

/** Picks the workload, given the function that reads an option. */
type ChooseWorkload = (option: (key: string) => string | undefined) => Workload

/** Runs the CDK app. An invalid option or config ends it with a message and exit code 2. */
export async function synthesize(choose: ChooseWorkload): Promise<void> {
  const code = mkdtempSync(join(tmpdir(), 'rollcall-aws-'))
  try {
    await writeAssembly(choose, code)
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 2
  } finally {
    rmSync(code, { recursive: true })
  }
}

async function writeAssembly(choose: ChooseWorkload, code: string): Promise<void> {
  const app = new App({ analyticsReporting: false })
  const option = (key: string) => app.node.tryGetContext(key) as string | undefined
  const file = option('config') ?? 'rollcall.yaml'
  const workload = choose(option)
  const deployment = workload.read(readFileSync(file, 'utf8'), { file, env: process.env })
  await bundle(code, workload.entry)
  const concurrency = option('concurrency')
  const stack = createStack(app, {
    name: option('name') ?? workload.defaultName,
    workload,
    deployment,
    code,
    alarmTopic: option('alarmTopic'),
    concurrency: concurrency === undefined ? undefined : Number(concurrency),
  })
  if (deployment.isOpen)
    Annotations.of(stack).addWarningV2('rollcall:open', `${file} has auth: none, so anyone can call the function.`)
  for (const [index, warning] of deployment.warnings?.entries() ?? []) {
    Annotations.of(stack).addWarningV2(`rollcall:config-${index}`, warning)
  }
  app.synth()
}
