import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { mkdir, open, rm } from 'node:fs/promises'
import { join } from 'node:path'

/** A separate small disk: a tmpfs. */
export interface Disk {
  readonly directory: string
  fill(): Promise<void>
  free(): Promise<void>
  /** Removes the disk with all its files. */
  remove(): void
}

// Much more than the states of 15 agents, with 20 KB each.
const SIZE_BYTES = 2 * 1024 * 1024
const PAGE_BYTES = 4_096

/**
 * Mounts a disk at `directory`. Call it before the programs start that use it, because each has its own mounts. The disk is removed when this
 * process ends, at the latest.
 */
export async function mountDisk(directory: string): Promise<Disk> {
  await mkdir(directory)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${SIZE_BYTES}`, 'rollcall-chaos', directory])
  const filler = join(directory, 'filler')
  function remove(): void {
    process.off('exit', remove)
    // Lazily, because the mounts of a killed process disappear a moment later.
    execFileSync('umount', ['--lazy', directory])
    rmSync(directory, { recursive: true })
  }
  process.once('exit', remove)
  return {
    directory,
    async fill() {
      const file = await open(filler, 'w')
      try {
        for (;;) await file.write(Buffer.alloc(PAGE_BYTES))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      } finally {
        await file.close()
      }
    },
    free: () => rm(filler),
    remove,
  }
}
