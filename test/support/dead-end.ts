import { after, beforeEach, type TestContext } from 'node:test'

// A promise that nobody can resolve keeps a test waiting until its timeout, because the runner keeps the process alive. If the process has no
// connection, file, program or timer left and does no work, nothing will happen any more: then this module ends it, and says which test waits.

const CHECK_MS = 1_000
// A timer without `ref` is not in the list of Node. No test waits for one for this long.
const MOST_IDLE = 4
// Some work is in no list of Node, for example a hash of the Web Crypto API. It takes time of the processor, and a check hardly any.
const IDLE_CPU_MICROS = 10_000
// The pipes of the runner, and sockets to which only a program of the test could connect.
const IDLE = new Set(['PipeWrap', 'TTYWrap', 'TCPServerWrap', 'PipeServerWrap', 'UDPWrap'])

let test = ''
let idle = 0
let cpu = process.cpuUsage()

beforeEach((context) => {
  test = (context as TestContext).fullName
  idle = 0
})

const checks = setInterval(() => {
  const others = process.getActiveResourcesInfo().filter((name) => !IDLE.has(name))
  // One timer may be the runner's. So a test that sleeps for seconds can be ended too.
  const isOver = others.length <= 1 && others.every((name) => name === 'Timeout')
  const { user, system } = process.cpuUsage(cpu)
  cpu = process.cpuUsage()
  idle = isOver && user + system < IDLE_CPU_MICROS ? idle + 1 : 0
  if (idle < MOST_IDLE) return
  process.stderr.write(`Error: expected the end of a test, got nothing that could still happen in: ${test}\n`)
  if (others.length === 1) process.stderr.write('One timer is left. If the test sleeps on it, give it a fake clock.\n')
  process.exit(1)
}, CHECK_MS)
checks.unref()

// What a file leaves open after its last test is no fault of that test.
after(() => clearInterval(checks))
