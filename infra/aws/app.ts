// The CDK app: validates the config, bundles the handler, and synthesizes the stack of stack.ts. Its options are CDK context, on the command
// line or in cdk.json: `-c config=rollcall.yaml -c name=rollcall -c alarmTopic=arn:… -c concurrency=10`.
// With `-c subnets=subnet-… -c securityGroups=sg-…` it deploys a scheduled controller instead of the discovery function, and `-c ipv6=true`
// lets the controller reach nodes over IPv6.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Annotations, App } from 'aws-cdk-lib'
import { readDeployment, readScheduled } from '../../cli/deploy/index.ts'
import { RollcallError } from '../../core/index.ts'
import { bundle, SCHEDULED_ENTRY } from './bundle.ts'
import { readNetwork } from './network.ts'
import { createStack } from './stack.ts'

const code = mkdtempSync(join(tmpdir(), 'rollcall-aws-'))
try {
  await synthesize()
} catch (error) {
  if (!(error instanceof RollcallError)) throw error
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 2
} finally {
  rmSync(code, { recursive: true })
}

async function synthesize(): Promise<void> {
  const app = new App({ analyticsReporting: false })
  const option = (key: string) => app.node.tryGetContext(key) as string | undefined
  const file = option('config') ?? 'rollcall.yaml'
  const network = readNetwork(option)
  const read = network ? readScheduled : readDeployment
  const deployment = read(readFileSync(file, 'utf8'), { file, env: process.env })
  await bundle(code, network && SCHEDULED_ENTRY)
  const concurrency = option('concurrency')
  const stack = createStack(app, {
    // The default names differ, so that deploying a controller does not replace a discovery function.
    name: option('name') ?? (network ? 'rollcall-controller' : 'rollcall'),
    network,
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
