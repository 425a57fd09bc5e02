import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { delimiter, dirname } from 'node:path'
import { HANG_MS, until } from '../support/until.ts'

/** Starts a command in a process group of its own, as a terminal does. `interrupt` is Ctrl-C. */
export function start(t, [program, ...args], { cwd, env = {}, bin = dirname(process.execPath), timeoutMs = HANG_MS }) {
  const path = `${bin}${delimiter}${process.env.PATH}`
  const child = spawn(program, args, { cwd, env: { ...process.env, PATH: path, ...env }, detached: true })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  // The pipes close when the last process of the group has ended.
  let isRunning = true
  const ended = once(child, 'close').finally(() => (isRunning = false))
  const signal = (name) => {
    if (isRunning) process.kill(-Number(child.pid), name)
    return ended
  }
  t.after(() => signal('SIGKILL'))
  const hint = () => output
  return {
    pid: Number(child.pid),
    output: hint,
    ended,
    interrupt: () => signal('SIGINT'),
    kill: () => signal('SIGKILL'),
    says: (pattern) => until(String(pattern), () => pattern.test(output), { hint, timeoutMs }),
    /** Waits until the last line of a node about its peers has these. */
    hasPeers: (node, peers) => {
      const last = () => output.match(new RegExp(`^${node}: .*peers \\[.*\\]$`, 'gm'))?.at(-1)
      return until(`${node} to have [${peers}]`, () => last()?.endsWith(`[${peers.join(' ')}]`), { hint, timeoutMs })
    },
  }
}
