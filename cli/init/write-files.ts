// Writes the files of `init`, all or none. Every call is synchronous, so Ctrl-C takes effect only afterwards.
import { lstatSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { RollcallError } from '../../core/common/error.ts'
import { printLines } from '../terminal/print.ts'
import { codeOf } from './project/project-files.ts'

/** A file's path and its content. */
export type FileEntry = readonly [path: string, content: string | Uint8Array]

/**
 * Deletes the `replaced` files and directories, and writes the entries, none of which may exist after that. If anything
 * fails, it restores everything and throws `usage`.
 */
export function writeFiles(entries: readonly FileEntry[], replaced: readonly string[] = []): void {
  const backups: string[] = []
  const undo: (() => void)[] = []
  let current = ''
  try {
    for (const path of replaced) {
      current = path
      if (!exists(path)) continue
      const backup = `${path}.replaced-${process.pid}`
      renameSync(path, backup)
      backups.push(backup)
      undo.push(() => renameSync(backup, path))
    }
    for (const [path, content] of entries) {
      current = path
      const created = mkdirSync(dirname(path), { recursive: true })
      if (created !== undefined) undo.push(() => rmSync(created, { recursive: true }))
      // A full disk leaves part of the file behind.
      if (!exists(path)) undo.push(() => void (exists(path) && rmSync(path)))
      writeFileSync(path, content, { flag: 'wx' })
    }
  } catch (cause) {
    for (const step of undo.toReversed()) step()
    throw new RollcallError('usage', `Cannot write ${current} (${codeOf(cause)}). Nothing was changed.`, { cause })
  }
  for (const backup of backups) deleteBackup(backup)
}

/** A build in a container may have left files that belong to root. The new files are complete without this step. */
function deleteBackup(path: string): void {
  try {
    rmSync(path, { recursive: true })
  } catch (error) {
    printLines([`Warning: Cannot delete ${path} (${codeOf(error)}). It is no longer used.`], process.stderr)
  }
}

/** Unlike `existsSync`, this counts a broken symbolic link. */
function exists(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined
}
