// Builds the disk of a guest: Debian with systemd, sshd, Erlang and Docker, and this machine's Node.js and npm.
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { cp, mkdir, realpath, rename, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { run } from '../../package/installed.ts'

// It has systemd 257, where a dynamic user's files belong to `nobody`. The sidecar's unit must handle that.
const RELEASE = 'trixie'
const PACKAGES = [
  'linux-image-cloud-amd64',
  'tiny-initramfs',
  'systemd-sysv',
  'udev',
  'dbus',
  'openssh-server',
  'sudo',
  'curl',
  'libatomic1',
  'erlang-base',
  'docker.io',
  'docker-cli',
  'docker-buildx',
  'docker-compose',
]
// These only cost time under emulation.
const MASKED = ['timers.target', 'getty.target', 'ldconfig.service', 'systemd-logind.service']
const DRIVERS = '-m no -M no --include-modules=virtio_pci,virtio_blk,ext4'
const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'rollcall-guest')
const HERE = { cwd: import.meta.dirname, bin: dirname(process.execPath) }

/** What a test adds to the disk. */
export interface DiskContents {
  /** A package to install globally. This machine's npm does that, because the guest cannot reach a registry. */
  readonly tarball?: string
  /** Directories of this machine to copy, by their path in the guest. */
  readonly copies?: Readonly<Record<string, string>>
}

/** Writes `disk`, `vmlinuz`, `initrd.img` and root's SSH `key` into `directory`. `address` is IPv4, in a /24. */
export async function buildDisk(
  directory: string,
  address: string,
  { tarball, copies = {} }: DiskContents,
): Promise<void> {
  const root = join(directory, 'root')
  const there = { ...HERE, cwd: directory }
  await mkdir(root)
  await run(['tar', '--extract', '--numeric-owner', '--exclude=./dev/*', '-f', await debianFiles(), '-C', root], there)
  await configure(root, address)
  if (tarball !== undefined) await installNode(join(root, 'usr/local'), tarball)
  for (const [path, source] of Object.entries(copies)) await run(['cp', '--archive', source, join(root, path)], there)
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', 'key'], there)
  await cp(join(directory, 'key.pub'), join(root, 'root/.ssh/authorized_keys'))
  for (const name of ['vmlinuz', 'initrd.img']) await cp(join(root, name), join(directory, name), { dereference: true })
  await run(['mke2fs', '-q', '-t', 'ext4', '-d', root, 'disk', '6G'], there)
  await rm(root, { recursive: true })
}

async function configure(root: string, address: string): Promise<void> {
  const files = {
    hostname: 'guest\n',
    hosts: `127.0.0.1 localhost\n${address} guest\n`,
    'resolv.conf': '',
    'ssh/sshd_config.d/guest.conf': 'UsePAM no\n',
    'systemd/system.conf': '[Manager]\nDefaultTimeoutStartSec=infinity\nDefaultTimeoutStopSec=infinity\n',
    // This must not match the links of containers, or networkd takes them off Docker's bridge.
    'systemd/network/guest.network': `[Match]\nName=en*\n[Network]\nAddress=${address}/24\nLinkLocalAddressing=no\n`,
  }
  for (const [name, text] of Object.entries(files)) await writeFile(join(root, 'etc', name), text)
  const systemctl = (...args: string[]) => run(['systemctl', `--root=${root}`, ...args], HERE)
  await systemctl('enable', 'systemd-networkd')
  // Docker then starts at the first `docker` command, through its socket, and costs the other tests no time.
  await systemctl('disable', 'docker.service', 'containerd.service')
  await systemctl('mask', ...MASKED)
}

async function installNode(prefix: string, tarball: string): Promise<void> {
  const npm = await realpath((await run(['sh', '-c', 'command -v npm'], HERE)).trim())
  await cp(process.execPath, join(prefix, 'bin/node'))
  await cp(join(npm, '../..'), join(prefix, 'lib/node_modules/npm'), { recursive: true, dereference: true })
  await run(['ln', '-s', '../lib/node_modules/npm/bin/npm-cli.js', join(prefix, 'bin/npm')], HERE)
  await run(['npm', 'install', '--global', '--prefer-offline', '--no-audit', `--prefix=${prefix}`, tarball], HERE)
}

/** The path of a tarball with the installed Debian packages. It is built once. */
async function debianFiles(): Promise<string> {
  const args = [
    '--variant=essential',
    '--format=tar',
    `--include=${PACKAGES.join()}`,
    '--dpkgopt=path-exclude=/usr/share/doc/*',
    '--dpkgopt=path-exclude=/usr/share/locale/*',
    // By default, the initramfs would get the drivers for this machine's disk.
    `--customize-hook=chroot "$1" mktirfs -o /initrd.new ${DRIVERS} $(ls "$1/lib/modules")`,
    '--customize-hook=mv "$1/initrd.new" "$1/initrd.img"',
    RELEASE,
  ]
  const file = join(CACHE, `${RELEASE}-${createHash('sha256').update(args.join()).digest('hex').slice(0, 12)}.tar`)
  if (existsSync(file)) return file
  await mkdir(CACHE, { recursive: true })
  const partial = `${file}.${process.pid}`
  const targets = await run(['apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian'], HERE)
  const [mirror = ''] = targets.split('\n')
  if (mirror === '') throw new Error('apt has no Debian source. Run this test on Debian, after apt-get update.')
  const source = `deb ${mirror} ${RELEASE} main`
  // In its own mount namespace, a build that is killed leaves no mount behind.
  await run(['unshare', '--mount', 'mmdebstrap', ...args, partial, source], HERE)
  await rename(partial, file)
  return file
}
