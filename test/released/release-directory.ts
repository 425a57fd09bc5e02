import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const LIST = join(import.meta.dirname, 'releases.txt')

/** The recorded releases, oldest first. Their names do not give the order, because several have the same version. */
export function listReleases(): string[] {
  return readFileSync(LIST, 'utf8').trimEnd().split('\n')
}

/** Lists a release as the newest. */
export function appendRelease(release: string): void {
  appendFileSync(LIST, `${release}\n`)
}

/**
 * Returns the directory for a new release, whose name has the version and the commit. Throws for any other name, and
 * for a recorded release: it holds entries of earlier releases, which a second recording could lose.
 */
export function newReleaseDirectory(release = ''): string {
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?-[\da-f]{7,}$/.test(release))
    throw new TypeError(`Invalid release name: "${release}". Use its version and commit, as in 1.2.3-9a30122.`)
  if (listReleases().includes(release))
    throw new Error(`Release ${release} is already recorded. To record it again, first revert its recording with git.`)
  return join(import.meta.dirname, release)
}
