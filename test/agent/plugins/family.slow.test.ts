import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { openSource } from '../../../agent/plugins/open.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { responds, serveLoopback } from '../../support/loopback.ts'
import { parseOptions } from '../../contract/source-contract.ts'
import { withCredentials } from '../../support/aws-credentials.ts'
import { ec2Page, serveAws } from '../../support/aws-server.ts'
import { nodesOf } from '../../support/observations.ts'

withCredentials()

const BOTH = ['10.0.0.1', 'fd00::1'] as const
const [IPV4, IPV6] = BOTH

/** Serves one host with two addresses to each kind of source, and gives the options. */
const SERVERS: Readonly<Record<string, (t: TestContext) => Promise<Record<string, unknown>>>> = {
  async ec2(t) {
    const page = ec2Page([{ id: 'i-01', ip: IPV4 }])
    const body = page.replace('</privateIpAddress>', `</privateIpAddress><ipv6Address>${IPV6}</ipv6Address>`)
    return { region: 'eu-west-1', tags: {}, endpoint: (await serveAws(t, () => ({ body }))).url }
  },
  async cloudmap(t) {
    const Attributes = { AWS_INSTANCE_IPV4: IPV4, AWS_INSTANCE_IPV6: IPV6 }
    const body = JSON.stringify({ Instances: [{ InstanceId: 'task-1', Attributes }] })
    const endpoint = (await serveAws(t, () => ({ body }))).url
    return { region: 'eu-west-1', namespace: 'prod', service: 'web', endpoint }
  },
  async http(t) {
    const addresses = [`${IPV4}/24`, `${IPV6}/128`]
    return { url: await serveJson(t, [{ addresses }]), host: '{addresses}' }
  },
  async consul(t) {
    const TaggedAddresses = { lan: IPV4, lan_ipv4: IPV4, lan_ipv6: IPV6 }
    const host = { Node: { Address: IPV4, TaggedAddresses }, Service: { ID: 'web', Address: '' }, Checks: [] }
    return { url: await serveJson(t, [host]), service: 'web' }
  },
}

async function serveJson(t: TestContext, body: object): Promise<string> {
  return (await serveLoopback(t, responds(JSON.stringify(body)))).url
}

describe("a host with two addresses is listed by the one of this node's own family", () => {
  for (const [kind, serve] of Object.entries(SERVERS)) {
    it(`from ${kind}`, async (t) => {
      const options = parseOptions(kind, await serve(t))
      for (const [self, host] of [
        ['app@fd00::9', IPV6],
        ['app@10.0.0.9', IPV4],
        ['app@web-9.internal', IPV4],
      ] as const) {
        const given = { topology: 'web', intervalMs: 0, self, log: createFakeLog() }
        const source = await openSource({ id: kind, kind, options }, given)
        const observation = await source.look(new AbortController().signal)
        assert.deepEqual(nodesOf(observation), [`app@${host}`], JSON.stringify(observation))
      }
    })
  }
})
