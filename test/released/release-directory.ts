import { join } from 'node:path'

/**
 * Returns the directory of a release. Its name has the version and the commit, because several builds can have the same
 * version. Throws for any other name.
 */
export function releaseDirectory(release = ''): string {
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?-[\da-f]{7,}$/.test(release))
    throw new TypeError(`Invalid release name: "${release}". Use its version and commit, as in 1.2.3-9a30122.`)
  return join(import.meta.dirname, release)
}
