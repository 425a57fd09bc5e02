import { Socket } from 'node:net'

interface Pipe {
  setBlocking?(isBlocking: boolean): void
}

// --test-force-exit ends the process of a test file before its last results are written, and they are missing in the summary:
// https://github.com/nodejs/node/issues/64833. A pipe that blocks has no such rest.
if (process.env.NODE_TEST_CONTEXT !== undefined && process.stdout instanceof Socket) {
  const { _handle: pipe } = process.stdout as Socket & { _handle?: Pipe }
  pipe?.setBlocking?.(true)
}
