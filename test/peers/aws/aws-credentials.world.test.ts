import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, suite, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { CLI, runCli, temporaryDirectory } from '../../support/cli-process.ts'
import type { Observation } from '../../../core/model/member.ts'
import { ec2Page, serveAws } from '../../support/aws-server.ts'
import { type Moto, startMoto } from './moto.ts'
import { createNetwork, missingNamespaces, type Network } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'

const SERVICES = fileURLToPath(new URL('pod-services.ts', import.meta.url))
const TOKEN = 'token-of-the-pod'

suite('An agent without keys in its environment finds its credentials', {
  skip: missingNamespaces() || missingPrograms('moto_server'),
  timeout: 600_000,
}, () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  let network: Network
  let moto: Moto
  let services: ReturnType<typeof spawn>

  before(async () => {
    directory = await temporaryDirectory({ token: TOKEN })
    network = createNetwork(1)
    moto = await startMoto()
    const [program, ...enter] = enterPod()
    const addresses = ['169.254.170.2/32', '169.254.170.23/32', 'fd00:ec2::23/128']
    for (const address of addresses) execFileSync(program, [...enter, 'ip', 'addr', 'add', address, 'dev', 'lo'])
    services = spawn(program, [...enter, process.execPath, SERVICES, TOKEN], { stdio: ['ignore', 'pipe', 'inherit'] })
    await once(services.stdout ?? assert.fail(), 'data')
  })
  after(async () => {
    services.kill()
    await moto.kill()
    network.remove()
    await directory.remove()
  })

  function enterPod(): [string, ...string[]] {
    return network.hosts[0]?.enter as [string, ...string[]]
  }

  /** Runs `rollcall look` with EC2 at this address. */
  async function look(endpoint: string, env: Record<string, string>, program?: readonly [string, ...string[]]) {
    const sources = [{ ec2: { tags: {}, region: 'eu-west-1', basename: 'app', endpoint, timeout: '1m' } }]
    await writeFile(join(directory.path, 'rollcall.json'), JSON.stringify({ topologies: { web: { sources } } }))
    const options = { cwd: directory.path, env, ...(program && { program }) }
    const { stdout, stderr } = await runCli(['look', '--json', '--config', 'rollcall.json'], options)
    const { observations } = JSON.parse(stdout) as { observations: Observation[] }
    return { ids: observations[0]?.members?.map(({ id }) => id), output: `${stdout}${stderr}` }
  }

  const containers: [where: string, endpoint: string, env: Record<string, string>, key: string][] = [
    ['an ECS task', 'http://169.254.170.2', { RELATIVE_URI: '/v2/credentials/task' }, 'AKIATASK'],
    [
      'a pod with EKS Pod Identity',
      'http://169.254.170.23',
      { FULL_URI: 'http://169.254.170.23/v1/credentials' },
      'AKIAPOD',
    ],
    ['such a pod over IPv6', 'http://[fd00:ec2::23]', { FULL_URI: 'http://[fd00:ec2::23]/v1/credentials' }, 'AKIAPOD'],
  ]
  for (const [where, endpoint, place, key] of containers) {
    test(`in ${where}`, async () => {
      const found = Object.entries(place).map(([name, value]) => [`AWS_CONTAINER_CREDENTIALS_${name}`, value])
      const env = {
        ...Object.fromEntries(found),
        AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: join(directory.path, 'token'),
      }
      const { ids, output } = await look(endpoint, env, [...enterPod(), process.execPath, CLI])
      assert.deepEqual(ids, [key], output)
    })
  }

  test('in a pod with an IAM role for its service account, from STS', async (t) => {
    const ec2 = await serveAws(t, () => ({ body: ec2Page([{ id: 'i-1', ip: '10.0.0.4' }]) }))
    const { ids, output } = await look(ec2.url, {
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/web',
      AWS_WEB_IDENTITY_TOKEN_FILE: join(directory.path, 'token'),
      AWS_ENDPOINT_URL_STS: moto.url,
    })
    assert.deepEqual(ids, ['i-1'], output)
    const [{ headers } = assert.fail()] = ec2.calls
    // The keys of an assumed role begin with ASIA, and come with a session token.
    assert.match(headers.authorization ?? '', /Credential=ASIA/)
    assert.ok(headers['x-amz-security-token'])
  })
})
