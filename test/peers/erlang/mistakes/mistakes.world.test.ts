// Makes each mistake of the table on two real nodes, and repairs it.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, it, type TestContext } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { isFull } from '../../../support/suites.ts'
import { labSuite } from '../client/client-lab.ts'
import { openNameLab, type Setup, untilSays } from './lab.ts'
import { type Mistake, MISTAKES } from './table.ts'

const NODES = [1, 2]
// The full run has the defaults, and prints how long each cause took to appear.
const REGISTRY = { registry: { store: 'memory', ...(!isFull && { ttl: '9s' }) } }

async function makeAndRepair(t: TestContext, mistake: Mistake, setup: Setup, family: 4 | 6): Promise<void> {
  const lab = await openNameLab(t, setup, family)
  const loopback = family === 4 ? '127.0.1.1' : '::1'
  const wrong = NODES.map((number) => mistake.node({ number, address: lab.address(number), loopback }))
  const rightNames = NODES.map((number) => `app@${lab.address(number)}`)
  const wrongNames = wrong.map(({ name }, index) => name ?? rightNames[index])
  const isCentral = setup === 'controller'
  const registers = mistake.source === 'names' && !isCentral
  const listsWrongNames = mistake.source === 'names' && isCentral && new Set(wrongNames).size > 1
  const list = (nodes: string[]) => lab.startCentral({ static: { nodes } })

  let central = await (registers ? lab.startCentral(REGISTRY) : list(listsWrongNames ? wrongNames : rightNames))
  const startedAt = performance.now()
  const nodes = await Promise.all(NODES.map((host, index) => lab.startNode(host, { registers, ...wrong[index] })))
  const reporter = isCentral ? central : nodes[0]
  const hasHealth = !isCentral && mistake.health && !(setup === 'sidecars' && mistake.noSidecarReport)
  await untilSays(reporter.log, mistake.cause)
  await Promise.all([untilSays(reporter.status, mistake.cause), hasHealth && untilSays(lab.health, mistake.health)])
  t.diagnostic(`named after ${Math.round((performance.now() - startedAt) / 1_000)} s`)
  if (!mistake.cause.source.includes('cookie')) assert.doesNotMatch(reporter.log(), /same cookie|Authorization/)

  if (setup === 'client' && mistake.isJoined) await untilSays(reporter.status, /joined => true/)

  await Promise.all(nodes.map(({ stop }) => stop()))
  if (listsWrongNames) {
    await central.stop()
    central = await list(rightNames)
  }
  const repaired = await Promise.all(NODES.map((host) => lab.startNode(host, { registers })))
  await untilFullMesh(repaired.map(({ peer }) => peer))
  // The nodes were killed, and each has returned or been replaced.
  if (!isCentral) await untilSays(lab.health, /All 2 members are connected to each other\.\n/)
  const { status } = isCentral ? central : repaired[0]
  await untilSays(status, setup === 'client' ? /troubles => #{}/ : /exit code 0$/)
}

describe('ordinary mistakes', labSuite(defaultRelease), () => {
  for (const [row, mistake] of MISTAKES.entries()) {
    for (const [column, setup] of (['client', 'sidecars', 'controller'] as const).entries()) {
      if (setup === 'controller' && mistake.notForController) continue
      // The usual run has every second mistake, and the setups take turns.
      if (!isFull && (row % 2 === 1 || column !== row % (mistake.notForController ? 2 : 3))) continue
      const usual = isFull ? [4, 6] : [(Math.floor(row / 2) + column) % 2 === 0 ? 4 : 6]
      for (const family of mistake.family ? [mistake.family] : usual) {
        it(`${mistake.title}: ${setup}, IPv${family}`, (t) => makeAndRepair(t, mistake, setup, family as 4 | 6))
      }
    }
  }
})

it('has the same mistakes as the troubleshooting guide', async () => {
  const guide = await readFile(new URL('../../../../docs/guides/troubleshooting.md', import.meta.url), 'utf8')
  const [, section] = /## Ordinary mistakes(.*?)\n## /s.exec(guide)
  const titles = Array.from(section.matchAll(/^\| (.*?) \|/gm), ([, title]) => title)
  assert.deepEqual(titles, ['Mistake', ...MISTAKES.map(({ title }) => title)])
})
