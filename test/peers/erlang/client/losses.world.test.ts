// Real nodes and services crash, are deployed and are scaled down, while a monitor reads the plain health URL at every
// instance of each host of the discovery function.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { joinReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { missingLambda } from '../../aws/lambda.ts'
import { type Lab, labSuite, openLab } from './client-lab.ts'
import { startLambdaPair, startWorkerd } from './function-hosts.ts'

const [OTP] = joinReleases
const HEALTH = '/v1/topologies/web/health'
const REGISTRY = { ttl: '15s' }
// The lines of docs/guides/javascript.md. The service does not listen, so it has no witnesses, and its lease expires.
const SERVICE = `
import { join } from '${new URL('../../../../clients/typescript/index.ts', import.meta.url).href}'
const [url, host] = process.argv.slice(1)
const cluster = await join({ url, topology: 'web', address: { host, port: 3000 }, live: true })
process.once('SIGTERM', () => cluster.drain().then(() => process.exit()))
process.stdin.on('end', () => process.exit()).resume()
console.log('joined')`

const HOSTS = {
  serve: async () => [],
  workerd: async (t) => [(await startWorkerd(t, REGISTRY)).fetch],
  'two Lambda instances': async (t) => (await startLambdaPair(t, REGISTRY)).map((each) => each.fetch),
}

const KINDS = {
  async 'Erlang nodes'(lab: Lab, number: number) {
    const peer = await lab.boot(number)
    await lab.start(peer)
    return peer
  },

  async 'JavaScript services'(lab: Lab, number: number, t: TestContext) {
    const { enter, address } = lab.host(number)
    const [program, ...args] = [...enter, process.execPath, '--input-type=module', '-e', SERVICE, lab.url, address]
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'ignore'] })
    const exited = once(child, 'exit')
    t.after(() => child.kill('SIGKILL'))
    let output = ''
    child.stdout.on('data', (text) => (output += text))
    await until('the service to join', () => output.includes('joined'))

    async function end(signal: NodeJS.Signals): Promise<void> {
      child.kill(signal)
      await exited
    }

    return { stop: () => end('SIGTERM'), kill: () => end('SIGKILL') }
  },
}

async function runStory(t: TestContext, host: string, kind: string): Promise<void> {
  const instances = await HOSTS[host](t)
  let calls = 0
  const fetch = (path: string, init: RequestInit) => instances[calls++ % instances.length](path, init)
  const lab = await openLab(t, OTP, instances.length > 0 ? { fetch } : { web: { sources: [{ registry: REGISTRY }] } })
  const start = (number: number) => KINDS[kind](lab, number, t)
  const seen = new Set<string>()

  async function readAt(instance?: typeof fetch) {
    const response = await (instance ? instance(HEALTH, {}) : lab.get(HEALTH))
    const { status, message, members } = instance ? await response.json() : JSON.parse(response.body)
    return `${response.status} ${status}, ${members.length} listed: ${message}`
  }

  async function untilAll(expected: RegExp, isDue = () => true): Promise<void> {
    async function fits(): Promise<boolean> {
      const verdicts = await Promise.all(instances.length > 0 ? instances.map(readAt) : [readAt()])
      for (const verdict of verdicts) seen.add(verdict)
      return isDue() && verdicts.every((verdict) => expected.test(verdict))
    }
    await until(String(expected), fits, { intervalMs: 500, timeoutMs: 300_000, hint: () => [...seen].join('\n') })
  }

  const [first, second, third] = await Promise.all([1, 2, 3].map(start))
  await untilAll(/^200 connected, 3 listed/)

  await third.kill()
  const lost = /^424 degraded, 2 listed: Expired without having left: \S+@10\.77\.0\.3\. .*rollcall acknowledge/
  await untilAll(lost)
  if (instances.length === 0) {
    await lab.startFunction()
    assert.match(await readAt(), /^424 degraded.* left: \S+@10\.77\.0\.3\./)
  }
  const successor = await start(4)
  await untilAll(/^200 connected, 3 listed/)

  let hasEnded = false
  async function deployAndScaleDown(): Promise<void> {
    await start(5)
    await first.stop()
    await second.stop()
    await start(6)
    await successor.stop()
    hasEnded = true
  }
  seen.clear()
  await Promise.all([deployAndScaleDown(), untilAll(/^200 connected, 2 listed/, () => hasEnded)])
  assert.doesNotMatch([...seen].join('\n'), /degraded/)
}

describe('a crash is red until its replacement, and a deploy or a scale-down never is', labSuite(OTP), () => {
  // The guarantees have Erlang nodes on each host.
  const USUAL = ['workerd with JavaScript services']
  for (const host of Object.keys(HOSTS)) {
    const skip =
      missingPrograms('curl') || (host.includes('Lambda') && (missingLambda() || missingPrograms('moto_server')))
    for (const kind of Object.keys(KINDS)) {
      const name = `${host} with ${kind}`
      const register = USUAL.includes(name) ? it : itInFullRun
      void register(`on ${name}`, { skip }, (t) => runStory(t, host, kind))
    }
  }
})
