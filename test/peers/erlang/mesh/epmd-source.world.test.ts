import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, suite, test } from 'node:test'
import { dial } from '../../../../beam/dial.ts'
import { createNode } from '../../../../beam/node.ts'
import { createEpmdSource, type EpmdSeams } from '../../../../agent/plugins/epmd.ts'
import type { Observation } from '../../../../core/model/member.ts'
import { readHosts } from '../../../../core/sources/epmd.ts'
import { observe } from '../../../../sources/source.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { parseOptions } from '../../../contract/source-contract.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const cookie = 'secret'
const host = '127.0.0.2'
const self = `app@${host}`

suite('The epmd source beside a real epmd', { skip: missingPrograms('erl'), timeout: 600_000 }, () => {
  let epmd: Epmd
  let home: string
  let app: Peer
  let other: Peer

  before(async () => {
    // epmd also listens on 127.0.0.1, but not on the other loopback addresses. The tests need addresses without an epmd.
    epmd = await startEpmd({ address: host })
    home = await mkdtemp(join(tmpdir(), 'rollcall-home-'))
    const { HOME = '' } = process.env
    process.env.HOME = home
    app = await startErl({ name: self, cookie, epmdPort: epmd.port })
    process.env.HOME = HOME
    other = await startErl({ name: `other@${host}`, cookie, epmdPort: epmd.port, flags: ['-hidden'] })
  })
  after(async () => {
    await app.kill()
    await other.kill()
    await epmd.stop()
    await rm(home, { recursive: true })
  })

  async function look(options: Record<string, unknown>, seams: EpmdSeams = {}): Promise<Observation> {
    const { signal } = new AbortController()
    const context = { source: 'epmd', self, signal, now: Date.now, log: createFakeLog(), fetch }
    const env = { ERL_EPMD_PORT: String(epmd.port) }
    return await observe(createEpmdSource({ env, ...seams }), parseOptions('epmd', options), context)
  }

  const nodesOf = ({ members = [] }: Observation) => members.map(({ node }) => node)
  /** Parses a list of strings that a node printed in order. */
  const listOf = (text: string) => [...text.matchAll(/"([^"]*)"/g)].map(([, node]) => node)

  test('lists the same nodes as erl_epmd:names/0 on a node, with the host of the node, as LocalEpmd does', async () => {
    const observation = await look({})
    assert.equal(observation.outcome, 'complete')
    const names = await app.evaluate(
      'begin {ok, Names} = erl_epmd:names(), lists:sort([Name ++ "@127.0.0.2" || {Name, _} <- Names]) end',
    )
    assert.deepEqual(nodesOf(observation), listOf(names))
    assert.deepEqual(nodesOf(observation), [self, `other@${host}`])
  })

  test('does not list the connection of an agent', async () => {
    const agent = createNode(`rollcall-app@${host}`)
    const connection = await dial(self, { self: agent, cookie, epmd: { port: epmd.port } })
    const nodes = nodesOf(await look({ hosts: host }))
    connection.close()
    assert.deepEqual(nodes, [self, `other@${host}`])
  })

  test('is partial if one host has no epmd, and failed if none has', async () => {
    const some = await look({ hosts: [host, '127.0.0.9'] })
    assert.equal(some.outcome, 'partial')
    assert.deepEqual(nodesOf(some), [self, `other@${host}`])
    const none = await look({ hosts: ['127.0.0.9'] })
    assert.equal(none.outcome === 'failed' && none.error.code, 'epmd_unreachable')
  })

  test('finds the same nodes by .hosts.erlang as net_adm, from the working directory and from the home directory', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-hosts-'))
    t.after(() => rm(directory, { recursive: true }))
    await app.evaluate(`ok = file:set_cwd("${directory}")`)
    const seen = `begin Hosts = net_adm:host_file(),
      lists:sort([lists:concat([Name, "@", Host]) || Host <- Hosts, {Name, _} <- element(2, net_adm:names(Host))]) end`
    const env = { ERL_EPMD_PORT: String(epmd.port), HOME: home }
    const ours = async () => nodesOf(await look({ hostsFile: '.hosts.erlang' }, { env, directory }))

    await writeFile(join(home, '.hosts.erlang'), "%% at home\n'127.0.0.1'.\n")
    assert.deepEqual(await ours(), ['app@127.0.0.1', 'other@127.0.0.1'])
    assert.deepEqual(await ours(), listOf(await app.evaluate(seen)))
    await writeFile(join(directory, '.hosts.erlang'), '"127.0.0.1". % two\n\'127.0.0.2\'.')
    assert.equal((await ours()).length, 4)
    assert.deepEqual(await ours(), listOf(await app.evaluate(seen)))
  })

  test('reads the same hosts files as OTP, and refuses the same', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-hosts-'))
    t.after(() => rm(directory, { recursive: true }))
    await app.evaluate(`ok = file:set_cwd("${directory}")`)
    const contents = [
      "'a.b'.\n'c'. \"d\".",
      '',
      '% only a comment',
      "%'a'.\n'b'.%'c'.\n\"fd00::1\".\r\n",
      'box.\nbox_2 % yes.\n  .\n',
      "'a'.'b'.",
      'a.b.\n',
      "'a'",
      "'a\n",
      "'a'.\n\n.\n",
      'Box.\n',
      'a-b.\n',
      '.\n',
    ]
    for (const content of contents) {
      await writeFile(join(directory, '.hosts.erlang'), content)
      const theirs = await app.evaluate(
        'case net_adm:host_file() of {error, _} -> error; Hosts -> [lists:concat([Host]) || Host <- Hosts] end',
      )
      const read = () => readHosts(content, 'file')
      if (theirs === 'error') assert.throws(read, { code: 'hosts_file_malformed' }, JSON.stringify(content))
      else assert.deepEqual(read(), listOf(theirs), JSON.stringify(content))
    }
  })

  test('does not list a node that has stopped', async () => {
    await other.kill()
    await until('epmd to have noticed', async () => nodesOf(await look({ hosts: host })).length === 1)
    const observation = await look({ hosts: host })
    assert.equal(observation.outcome, 'complete')
    assert.deepEqual(nodesOf(observation), [self])
  })
})
