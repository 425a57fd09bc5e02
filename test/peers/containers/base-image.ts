// A stand-in for the official base images, so that the tests need no image registry. Like Alpine, it has only BusyBox for a shell and tools.
// Unlike Alpine, its C library is glibc, from this machine's Debian release, so this machine's Node.js and Erlang run in it.
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { appendFile, cp, mkdir, readFile, realpath, rename, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { run } from '../../package/installed.ts'

/** The images that the stand-in replaces. A Dockerfile with any other base fails to build. */
export const BASE_IMAGES = ['node:26-alpine', 'node:26-bookworm-slim', 'debian:bookworm-slim'] as const

const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'rollcall-base-image')
const PACKAGES = ['busybox', 'libstdc++6', 'libatomic1', 'libtinfo6', 'zlib1g']
const HERE = { cwd: import.meta.dirname, bin: dirname(process.execPath) }

const DOCKERFILE = `FROM scratch
ADD debian.tar /
COPY root /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
RUN ["busybox", "mkdir", "-p", "/bin", "/sbin", "/usr/bin", "/usr/sbin", "/root", "/home/node", "/tmp", "/var/lib"]
RUN ["busybox", "--install", "-s"]
RUN chmod 1777 /tmp && chown 1000:1000 /home/node && ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
`

const ETC = {
  passwd: 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n',
  group: 'root:x:0:\nnode:x:1000:\nnogroup:x:65534:\n',
  'nsswitch.conf': 'hosts: files dns\n',
}

/** Writes the build context of the stand-in into `directory`. */
export async function writeBaseContext(directory: string): Promise<void> {
  const root = join(directory, 'root')
  for (const path of ['etc', 'usr/local/etc']) await mkdir(join(root, path), { recursive: true })
  for (const [name, text] of Object.entries(ETC)) await writeFile(join(root, 'etc', name), text)
  const npm = await realpath((await run(['sh', '-c', 'command -v npm'], HERE)).trim())
  await cp(join(npm, '../..'), join(root, 'usr/local/lib/node_modules/npm'), { recursive: true, dereference: true })
  await cp(process.execPath, join(root, 'usr/local/bin/node'))
  await copyNpmSettings(root)
  await cp(await debianFiles(), join(directory, 'debian.tar'))
  await writeFile(join(directory, 'Dockerfile'), DOCKERFILE)
}

/** Fills npm's cache in the build context at `directory`, so that the image can install `tarball` without a network. */
export async function cacheDependencies(directory: string, tarball: string): Promise<void> {
  const prefix = join(directory, 'installed')
  const cache = join(directory, 'root/root/.npm')
  await run(['npm', 'install', '--global', '--no-audit', `--prefix=${prefix}`, `--cache=${cache}`, tarball], HERE)
  await rm(prefix, { recursive: true })
  await appendFile(join(directory, 'root/usr/local/etc/npmrc'), 'offline=true\n')
}

/** The image's npm uses this machine's registry and CA, so a build needs no extra flags behind a mirror. */
async function copyNpmSettings(root: string): Promise<void> {
  const setting = async (name: string) => (await run(['npm', 'config', 'get', name], HERE)).trim()
  const lines = [`registry=${await setting('registry')}`, 'update-notifier=false']
  const ca = [await setting('cafile'), process.env.NODE_EXTRA_CA_CERTS ?? ''].find((file) => existsSync(file))
  if (ca !== undefined) {
    await cp(ca, join(root, 'usr/local/etc/ca.pem'), { dereference: true })
    lines.push('cafile=/usr/local/etc/ca.pem')
  }
  await writeFile(join(root, 'usr/local/etc/npmrc'), `${lines.join('\n')}\n`)
}

/** The path of a tarball with the files of the Debian packages. It is downloaded once. */
async function debianFiles(): Promise<string> {
  const [, release = ''] = /^VERSION_CODENAME=(\w+)$/m.exec(await readFile('/etc/os-release', 'utf8')) ?? []
  const args = ['--variant=extract', '--format=tar', `--include=${PACKAGES.join()}`, release]
  const file = join(CACHE, `${release}-${createHash('sha256').update(args.join()).digest('hex').slice(0, 12)}.tar`)
  if (existsSync(file)) return file
  await mkdir(CACHE, { recursive: true })
  // Another test file may be writing the same tarball.
  const partial = `${file}.${process.pid}`
  await run(['mmdebstrap', ...args, partial, `deb ${await debianMirror(release)} ${release} main`], HERE)
  await rename(partial, file)
  return file
}

async function debianMirror(release: string): Promise<string> {
  const filters = [`Release: ${release}`, 'Component: main', 'Identifier: Packages']
  const format = ['--no-release-info', '--format', '$(REPO_URI)']
  const [mirror = ''] = (await run(['apt-get', 'indextargets', ...format, ...filters], HERE)).split('\n')
  if (mirror === '') throw new Error(`apt has no source for "${release} main". Run this test on Debian.`)
  return mirror
}
