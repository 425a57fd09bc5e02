import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '../../../support/free-ports.ts'
import type { Group } from './member-group.ts'
import { until } from '../../../support/until.ts'

const [PROCESSES, EACH] = [10, 20]
const names = (process: number) => Array.from({ length: EACH }, (_, index) => `app@127.1.${process}.${index + 1}`)

test('200 JavaScript members with degree 8 form one mesh, lose three of ten, and heal', async (t) => {
  const port = await freePort()
  const groups = Array.from({ length: PROCESSES }, (_, index) => names(index))
  const children: ChildProcess[] = []
  t.after(() => children.forEach((child) => child.kill('SIGKILL')))
  const started = groups.map(async (own) => {
    const group: Group = { port, all: groups.flat(), own }
    const child = fork(join(import.meta.dirname, 'member-group.ts'), [JSON.stringify(group)])
    children.push(child)
    await once(child, 'message')
  })
  await Promise.all(started)

  async function links(): Promise<Map<string, string[]>> {
    const running = children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
    const answers = running.map(async (child) => {
      const answer = once(child, 'message')
      child.send('links')
      return ((await answer) as [[string, string[]][]])[0]
    })
    return new Map((await Promise.all(answers)).flat())
  }

  /** Whether each node reaches every other one, and has between 6 and 12 connections. */
  async function isConnectedGraph(count: number): Promise<boolean> {
    const all = await links()
    const found = new Set([...all.keys()].slice(0, 1))
    for (const node of found) for (const peer of all.get(node) ?? []) found.add(peer)
    const degrees = [...all.values()].map((peers) => peers.length)
    state = `${found.size} of ${all.size} reached, ${Math.min(...degrees)} to ${Math.max(...degrees)} connections`
    return found.size === count && all.size === count && Math.min(...degrees) >= 6 && Math.max(...degrees) <= 12
  }
  let state = ''
  const hint = () => state

  await until('all nodes to be connected', () => isConnectedGraph(PROCESSES * EACH), { hint })
  t.diagnostic(state)
  const killed = children.slice(0, 3)
  const ended = killed.map((child) => once(child, 'exit'))
  for (const child of killed) child.kill('SIGKILL')
  await Promise.all(ended)
  await until('the others to be connected again', () => isConnectedGraph(7 * EACH), { hint })
  t.diagnostic(state)
  assert.equal((await links()).size, 7 * EACH)
})
