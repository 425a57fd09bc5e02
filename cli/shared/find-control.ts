import { lstatSync, mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Config } from '../../core/config/config.ts'
import { controlPathOf, MAX_CONTROL_BYTES } from '../../core/config/control-path.ts'
import { hash64 } from '../../core/common/hash.ts'

/**
 * Returns the control socket of the agent that runs with this config file: as configured, else in a folder of this user among the temporary
 * files. Undefined if the folder cannot be made there, or belongs to another user: that user could answer instead of the agent. Only the agent
 * makes the folder.
 */
export function findControl(
  { agent, node }: Config,
  file: string,
  { makesFolder = false }: { makesFolder?: boolean } = {},
): string | undefined {
  const configured = controlPathOf(agent)
  if (configured !== undefined) return configured
  const folder = join(tmpdir(), `rollcall-${process.getuid?.() ?? 'user'}`)
  // Several agents may share a config file and get their names from the environment.
  const path = join(folder, `${hash64(`${resolve(file)} ${node}`)}.sock`)
  return Buffer.byteLength(path) <= MAX_CONTROL_BYTES && isOwnFolder(folder, makesFolder) ? path : undefined
}

function isOwnFolder(folder: string, makesFolder: boolean): boolean {
  try {
    if (makesFolder) mkdirSync(folder, { mode: 0o700 })
  } catch {
    // It exists, or it cannot be made. The next line shows which.
  }
  const found = lstatSync(folder, { throwIfNoEntry: false })
  if (found === undefined) return !makesFolder
  if (process.getuid === undefined) return true
  return found.uid === process.getuid() && (found.mode & 0o170077) === 0o040000
}
