// Packs the running rollcall, so that a directory that `init` writes installs exactly this code and needs no git host.
// It does not call `npm pack`: in an installed package that runs `prepack`, which deletes dist/.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { RollcallError } from '../../core/common/error.ts'
import { VERSION } from '../../runtime/version.ts'

/** The package as a tarball that npm installs. */
export interface PackageArchive {
  /** The version and a hash of the content. npm and Kubernetes both keep using what they have cached under a known name. */
  readonly tag: string
  /** `rollcall-<tag>.tgz` */
  readonly file: string
  /** Absent if the command runs without the rest of its package, as the single executable does. */
  readonly bytes?: Uint8Array
}

interface PackageManifest {
  readonly files: readonly string[]
  readonly [field: string]: unknown
}

const HASH_DIGITS = 12
// The date that npm gives every file of a package, so that the same files always give the same bytes.
const MTIME = new Date('1985-10-26T08:15:00Z')
// Besides what it ships, a clone may contain the output of npm, Mix, rebar3 and Gleam.
const BUILD_OUTPUT = new Set(['node_modules', '_build', 'deps', 'build'])
// The name that `npm pack` gives the file.
const UNAVAILABLE: PackageArchive = { tag: VERSION, file: `rollcall-${VERSION}.tgz` }
// An installed package may lack a directory, and a clone may have one that belongs to another user.
const UNREADABLE = new Set(['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ELOOP'])

/** Packs the package that this code runs from. In a clone it builds the sources first, and leaves the clone's dist/ alone. */
export async function packRunningPackage(): Promise<PackageArchive> {
  // Undefined in the single executable: see scripts/binary.ts.
  const ownFile = import.meta.filename as string | undefined
  if (ownFile === undefined) return UNAVAILABLE
  if (ownFile.endsWith('.ts')) return await packClone(join(ownFile, '../../..'))
  // This code is a chunk in dist/agent/chunks.
  const root = join(ownFile, '../../../..')
  return await packDirectory(root, root)
}

/** Packs the package in `root`, with the dist/ that is in `buildRoot`. */
export async function packDirectory(root: string, buildRoot: string): Promise<PackageArchive> {
  // An image may have dist/agent without the rest of the package.
  if (!existsSync(join(root, 'package.json')) || !existsSync(join(buildRoot, 'dist/core'))) return UNAVAILABLE
  const manifest: PackageManifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  // These fields are for a clone, and name files that the package does not have.
  const { scripts: _scripts, devDependencies: _devDependencies, allowScripts: _allowScripts, ...shipped } = manifest
  // A release may have a scope. A global install takes its directory from the name, and the guides use that path.
  const unscoped = { ...shipped, name: 'rollcall' }
  const files = manifest.files.flatMap((name) => {
    const base = name === 'dist' ? buildRoot : root
    return pathsOf(base, name).map((path) => [path, readFileSync(join(base, path))] as const)
  })
  const manifestFile = ['package.json', Buffer.from(`${JSON.stringify(unscoped, undefined, 2)}\n`)] as const
  const entries = [manifestFile, ...files].map(([path, body]) => ({
    header: { name: `package/${path}`, size: body.length, mode: isScript(body) ? 0o755 : 0o644, mtime: MTIME },
    body,
  }))
  // It is bundled into the command. A clone without the development dependencies can run every other part of init.
  const { packTar } = await import('modern-tar')
  const tar = await packTar(entries)
  // The hash is taken before compression, whose output differs between versions of Node.js.
  const tag = `${VERSION}-${createHash('sha256').update(tar).digest('hex').slice(0, HASH_DIGITS)}`
  return { tag, file: `rollcall-${tag}.tgz`, bytes: gzipSync(tar) }
}

/** The content decides, because the modes of installed files depend on the package manager and the system. */
function isScript(content: Buffer): boolean {
  return content.toString('latin1', 0, 2) === '#!'
}

/** The files of one entry of `files` in package.json. None if it is missing: some images delete the documents of their packages. */
function pathsOf(root: string, name: string): string[] {
  const path = join(root, name)
  if (statSync(path, { throwIfNoEntry: false })?.isFile()) return [name]
  return listFiles(path).map((file) => `${name}/${file}`)
}

/**
 * The files below a directory, as sorted paths relative to it, with `/` as separator. Follows symbolic links, and skips hidden entries and
 * those that cannot be read.
 */
function listFiles(directory: string): string[] {
  return (unlessUnreadable(() => readdirSync(directory)) ?? [])
    .filter((name) => !name.startsWith('.'))
    .flatMap((name) => {
      const path = join(directory, name)
      if (unlessUnreadable(() => statSync(path))?.isFile()) return [name]
      return BUILD_OUTPUT.has(name) ? [] : listFiles(path).map((file) => `${name}/${file}`)
    })
    .toSorted()
}

function unlessUnreadable<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch (error) {
    if (UNREADABLE.has((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

async function packClone(root: string): Promise<PackageArchive> {
  process.stderr.write('Building the package from this clone...\n')
  const buildRoot = mkdtempSync(join(tmpdir(), 'rollcall-build-'))
  const building = new AbortController()
  const cleanUp = () => {
    building.abort()
    rmSync(buildRoot, { recursive: true, force: true })
  }
  // A signal ends the process without running `finally`.
  process.once('exit', cleanUp)
  try {
    const script = [join(root, 'scripts/build.ts'), join(buildRoot, 'dist')]
    await promisify(execFile)(process.execPath, script, { signal: building.signal }).catch((cause: Error) => {
      const advice = `Run "npm ci" in ${root}, then run init again.`
      throw new RollcallError('usage', `Cannot build the package. ${advice}\n${cause.message}`, { cause })
    })
    return await packDirectory(root, buildRoot)
  } finally {
    process.off('exit', cleanUp)
    cleanUp()
  }
}
