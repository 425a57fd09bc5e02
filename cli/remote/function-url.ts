// Decides whether a plain `status` or `doctor` asks the discovery function at ROLLCALL_URL. A node's environment has
// that variable too, so wherever an agent may be meant, the command must not report the function's health in its place.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { findCommandConfig, readCommandConfig } from '../project/read-config.ts'
import { listDefaultSockets } from './find-control.ts'
import { isFunctionConfig } from '../project/function-config.ts'

/** The value of ROLLCALL_URL, unless there is an agent's config or socket. */
export async function defaultFunctionUrl(file: string): Promise<string | undefined> {
  const url = process.env['ROLLCALL_URL']?.trim()
  if (!url) return undefined
  if (existsSync(file)) return isFunctionConfig(await readCommandConfig(file), process.env) ? url : undefined
  // The user has named a file that is missing.
  if (file !== findCommandConfig()) return undefined
  const sockets = await Promise.all(listDefaultSockets().map(isListening))
  return sockets.includes(true) ? undefined : url
}

/** An agent that has died leaves its socket behind. */
async function isListening(path: string): Promise<boolean> {
  const socket = connect(path)
  try {
    await once(socket, 'connect')
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return code !== 'ECONNREFUSED' && code !== 'ENOENT'
  } finally {
    socket.destroy()
  }
}
