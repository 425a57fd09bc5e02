import type { TestContext } from 'node:test'

/** Sets a variable of this process for one test, or removes it. */
export function setVariable(t: TestContext, name: string, value: string | undefined): void {
  const before = process.env[name]
  t.after(() => (before === undefined ? delete process.env[name] : (process.env[name] = before)))
  if (value === undefined) delete process.env[name]
  else process.env[name] = value
}
