import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { after, before, describe, test } from 'node:test'
import { createNetwork, missingNamespaces, type Network } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { cases } from './resolvers/cases.ts'
import { lookUpAll, RESOLVERS } from './resolvers/resolvers.ts'

const SERVER = new URL('./resolvers/odd-nameserver.ts', import.meta.url).pathname

describe('the same names, servers and resolv.conf for glibc, Go, OTP and rollcall', {
  skip: missingPrograms('getent', 'go', 'erl') || missingNamespaces(),
}, () => {
  let network: Network
  let found: Awaited<ReturnType<typeof lookUpAll>>
  let questions: string[][]

  before(async () => {
    network = createNetwork(1)
    const [host] = network.hosts
    assert.ok(host)
    const server = await startServer(host.enter)
    found = await lookUpAll(host)
    questions = cases.map((_, index) => server.questions(index, 'rollcall'))
    await server.stop()
    const rows = cases.map(({ name, why = '' }, index) => {
      const cells = RESOLVERS.map((resolver) => [resolver, found[resolver][index]])
      return [name, { ...Object.fromEntries(cells), questions: questions[index]?.length, why }]
    })
    console.table(Object.fromEntries(rows))
  })
  after(() => network.remove())

  for (const [index, { name, conf, query, finds, questions: wanted, why }] of cases.entries()) {
    test(name, () => {
      const own = found.rollcall[index]
      const others = [found.glibc, found.Go, found.OTP].map((cells) => cells[index] ?? '')
      assert.equal(own, finds)
      if (finds.startsWith('fails'))
        assert.ok(
          others.some((cell) => ['none', 'hangs'].includes(cell)),
          others.join(),
        )
      if (!finds.startsWith('fails') && others.some((cell) => cell !== finds))
        assert.ok(why, `${finds}, not ${others.join()}`)

      const different = new Set(questions[index])
      const [, ...search] = (conf.split('\n', 1)[0] ?? '').split(' ')
      const isFull = search.some((domain) => query.endsWith(`.${domain}`))
      assert.equal(different.size, wanted, [...different].join())
      assert.ok(wanted <= (isFull ? 2 : search.length + 1))
    })
  }
})

async function startServer(enter: readonly string[]) {
  const [program, ...args] = [...enter, process.execPath, SERVER, String(RESOLVERS.length)]
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const kill = () => child.kill('SIGKILL')
  process.once('exit', kill)
  const lines: string[] = []
  const ready = Promise.withResolvers<void>()
  createInterface(child.stdout).on('line', (line) => {
    lines.push(line)
    if (line === 'ready') ready.resolve()
  })
  child.once('exit', (code) => ready.reject(new Error(`the nameserver ended with ${code}`)))
  await ready.promise
  return {
    /** The questions of one resolver for one case. */
    questions(index: number, resolver: (typeof RESOLVERS)[number]): string[] {
      const start = `${index} ${RESOLVERS.indexOf(resolver)} `
      return lines.filter((line) => line.startsWith(start)).map((line) => line.slice(start.length))
    },
    async stop(): Promise<void> {
      process.off('exit', kill)
      const ended = once(child, 'exit')
      kill()
      await ended
    },
  }
}
