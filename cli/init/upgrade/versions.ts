// Reads and compares the versions in a function's project.

const VERSION = String.raw`\d+\.\d+\.\d+(?:-[\da-z.-]+?)??`
// `init` adds a hash of the content to the name, and `npm pack` does not.
const TARBALL = new RegExp(String.raw`(?:^|[:/\\-])rollcall-(${VERSION})(?:-[\da-f]{12})?\.tgz$`, 'i')
const DEPENDENCY = new RegExp(`^(?:npm:.+@)?[~^]?(${VERSION})$`, 'i')

/** The version that a dependency in package.json names, if it does. */
export function versionIn(dependency: string): string | undefined {
  return (TARBALL.exec(dependency) ?? DEPENDENCY.exec(dependency))?.[1]
}

/** Whether the first version precedes the second. A prerelease such as `1.2.3-rc.1` precedes its release. */
export function isOlder(first: string, second: string): boolean {
  const split = (version: string) => version.split(/-(.*)/)
  const compare = (one = '', other = '') => one.localeCompare(other, 'en', { numeric: true })
  const [firstRelease, firstTag] = split(first)
  const [secondRelease, secondTag] = split(second)
  if (firstRelease !== secondRelease) return compare(firstRelease, secondRelease) < 0
  return firstTag !== undefined && (secondTag === undefined || compare(firstTag, secondTag) < 0)
}
