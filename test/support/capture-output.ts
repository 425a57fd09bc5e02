import type { TestContext } from 'node:test'

/** Runs a command in this process, and gives its exit code and what it prints. */
export async function captureOutput(
  t: TestContext,
  command: () => Promise<number>,
): Promise<[code: number, text: string]> {
  const write = process.stdout.write.bind(process.stdout)
  let text = ''
  // The test runner sends its own messages as buffers.
  const { mock } = t.mock.method(process.stdout, 'write', (chunk: string | Uint8Array) => {
    if (typeof chunk !== 'string') return write(chunk)
    text += chunk
    return true
  })
  try {
    return [await command(), text]
  } finally {
    mock.restore()
  }
}
