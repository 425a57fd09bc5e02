/**
 * Replaces node:test when the core's tests run without Node. It only has the functions that these tests use. A missing name makes the
 * bundle fail, and an unsupported use throws, because a test that is silently omitted would count as passed.
 */

/** The result of one test. */
export interface Outcome {
  /** The names of its suites, from the outermost, and its own name. */
  readonly name: string
  /** Undefined if it passed. */
  readonly error?: string
}

interface Registered {
  readonly name: string
  readonly body: () => unknown
}

const suites: string[] = []
const registered: Registered[] = []

export function describe(name: string, body: () => unknown): void {
  const names = pathTo(name, body)
  suites.push(name)
  const returned = body()
  suites.pop()
  if (returned instanceof Promise) throw new TypeError(`expected the suite ${names} to be synchronous, got a promise`)
}

export function test(name: string, body: () => unknown): void {
  registered.push({ name: pathTo(name, body), body })
}

export { test as it }

/** Runs all registered tests in order. */
export async function runTests(): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = []
  for (const { name, body } of registered) {
    const error = await failureOf(body)
    outcomes.push(error === undefined ? { name } : { name, error })
  }
  return outcomes
}

function pathTo(name: string, body: unknown): string {
  const path = [...suites, name].join(' > ')
  if (typeof body === 'function' && body.length === 0) return path
  throw new TypeError(
    `expected ${path} to be a name and a function without parameters, got more: test/lab/runtimes/node-test.ts knows no options and no context`,
  )
}

async function failureOf(body: () => unknown): Promise<string | undefined> {
  try {
    await body()
    return undefined
  } catch (error) {
    if (!(error instanceof Error)) return `threw ${String(error)}`
    // Only V8 includes the message at the start of the stack.
    return error.stack?.includes(error.message) ? error.stack : `${error.name}: ${error.message}\n${error.stack}`
  }
}
