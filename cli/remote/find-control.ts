import { existsSync, lstatSync, mkdirSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Config } from '../../core/config/config.ts'
import { controlPathOf, MAX_CONTROL_BYTES } from '../../core/config/control-path.ts'
import { hash64 } from '../../core/common/hash.ts'

/**
 * Returns the path of the control socket for this config file: the configured one, or else one in a private directory under the system's temporary
 * directory. Returns undefined if that directory cannot be created or belongs to another user, who could then impersonate the agent. Only the agent
 * creates the directory.
 */
export function findControl(
  { agent, node }: Config,
  file: string,
  { createsDirectory = false }: { createsDirectory?: boolean } = {},
): string | undefined {
  const configured = controlPathOf(agent)
  if (configured !== undefined) return configured
  const directory = defaultDirectory()
  // Several agents may share a config file and get their names from the environment.
  const path = join(directory, `${hash64(`${resolve(file)} ${node}`)}.sock`)
  return Buffer.byteLength(path) <= MAX_CONTROL_BYTES && isPrivateDirectory(directory, createsDirectory)
    ? path
    : undefined
}

/** The sockets of this user's agents that have neither `agent.control` nor `agent.state`. */
export function listDefaultSockets(): string[] {
  const directory = defaultDirectory()
  if (!existsSync(directory) || !isPrivateDirectory(directory, false)) return []
  return readdirSync(directory).map((name) => join(directory, name))
}

function defaultDirectory(): string {
  return join(tmpdir(), `rollcall-${process.getuid?.() ?? 'user'}`)
}

function isPrivateDirectory(directory: string, createsDirectory: boolean): boolean {
  try {
    if (createsDirectory) mkdirSync(directory, { mode: 0o700 })
  } catch {
    // It already exists, or it cannot be created. The check below tells which.
  }
  const found = lstatSync(directory, { throwIfNoEntry: false })
  if (found === undefined) return !createsDirectory
  if (process.getuid === undefined) return true
  return found.uid === process.getuid() && (found.mode & 0o170077) === 0o040000
}
