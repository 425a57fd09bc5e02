import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Host } from '../../support/namespaces.ts'

// Each namespace has its own network, so the requests must come from a process inside it.
const SCRIPT = `
  const [token, ...urls] = process.argv.slice(1)
  const answers = urls.map(async (url) => {
    const response = await fetch(url, { headers: { Authorization: 'Bearer ' + token } })
    return [url, { status: response.status, body: await response.text() }]
  })
  console.log(JSON.stringify(Object.fromEntries(await Promise.all(answers))))`

export interface Answer {
  readonly status: number
  readonly body: string
}

/** Sends a GET request with the bearer token to each URL from a host. Rejects if one does not answer. */
export async function getFrom(
  { enter }: Host,
  urls: readonly string[],
  token: string,
): Promise<Record<string, Answer>> {
  const node = [process.execPath, '--input-type=module', '--eval', SCRIPT]
  const [program = '', ...args] = [...enter, ...node, '--', token, ...urls]
  const { stdout } = await promisify(execFile)(program, args, { maxBuffer: 64 * 1024 * 1024 })
  return JSON.parse(stdout)
}
