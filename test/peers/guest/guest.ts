// A virtual machine with real systemd and Docker. qemu emulates its CPU, so it needs no KVM, and everything in it is
// many times slower. Its only link is to the bridge of a test network, whose hosts run programs at full speed.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { missingNamespaces, type Network } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { buildDisk, type DiskContents } from './disk.ts'

export const GUEST_ADDRESS = '10.77.0.100'
/** Only a guest that hangs reaches this limit, also on a busy machine. */
export const GUEST_HANG_MS = 1_800_000

export interface Guest {
  /** Runs a shell script as root, and returns its trimmed output. Rejects with the output if a command fails. */
  run(script: string): Promise<string>
  /** Writes a file, and creates its directory. */
  write(path: string, text: string, mode?: string): Promise<void>
  /** Resolves when systemd has finished the next boot. */
  reboot(): Promise<void>
  /** Cuts the power. */
  stop(): Promise<void>
}

export interface GuestOptions extends DiskContents {
  /** A directory for the disk. */
  readonly directory: string
  /** An IPv4 network. Commands reach the guest from its first host. */
  readonly network: Network
}

const KERNEL_FLAGS = [
  'root=/dev/vda rootfstype=ext4 rw console=ttyS0 quiet mitigations=off no_timer_check',
  // With fixed addresses, qemu can reuse a program's translated code at its next start.
  'nokaslr norandmaps',
]
const QEMU = [
  ['qemu-system-x86_64', '-nodefaults', '-display', 'none', '-serial', 'stdio'],
  ['-accel', 'tcg', '-cpu', 'Nehalem', '-smp', '2', '-m', '2048', '-device', 'virtio-rng-pci'],
  ['-kernel', 'vmlinuz', '-initrd', 'initrd.img', '-append', KERNEL_FLAGS.join(' ')],
  ['-drive', 'file=disk,format=raw,if=virtio,cache=unsafe'],
  ['-netdev', 'tap,id=link,ifname=guest,script=no,downscript=no', '-device', 'virtio-net-pci,netdev=link,romfile='],
].flat()
const SSH_OPTIONS = [
  'BatchMode=yes',
  'ConnectTimeout=60',
  'KexAlgorithms=curve25519-sha256',
  'LogLevel=ERROR',
  'ServerAliveInterval=30',
  'StrictHostKeyChecking=accept-new',
  'UserKnownHostsFile=known_hosts',
]
const SSH = ['ssh', '-F', 'none', '-i', 'key', ...SSH_OPTIONS.map((option) => `-o${option}`), `root@${GUEST_ADDRESS}`]

/** Like {@link missingPrograms}, for tests that need a guest. */
export function missingGuest(): string | false {
  if (process.arch !== 'x64') return "needs an x86-64 machine, because the guest runs this machine's Node.js"
  return missingPrograms('qemu-system-x86_64', 'mmdebstrap', 'mke2fs', 'ssh', 'systemctl') || missingNamespaces()
}

/** Builds and boots a guest. It ends with this process. */
export async function startGuest({ directory: cwd, network, ...contents }: GuestOptions): Promise<Guest> {
  await buildDisk(cwd, GUEST_ADDRESS, contents)
  await execute([...network.enterBridge, 'ip', 'tuntap', 'add', 'guest', 'mode', 'tap'])
  await execute([...network.enterBridge, 'ip', 'link', 'set', 'guest', 'master', 'br0', 'up'])
  const qemu = spawn('setpriv', ['--pdeathsig=KILL', ...network.enterBridge, ...QEMU], { cwd })
  const exited = once(qemu, 'exit')
  let output = ''
  let bootId = ''
  for (const stream of [qemu.stdout, qemu.stderr]) stream.on('data', (chunk) => (output += chunk))

  async function execute([program = '', ...args]: readonly string[], input?: string): Promise<string> {
    const running = promisify(execFile)(program, args, { cwd, timeout: GUEST_HANG_MS })
    running.child.stdin?.end(input)
    const { stdout } = await running.catch(({ code, stdout, stderr }) => {
      throw new Error(`${args.at(-1)}\nexited with ${code}:\n${stdout}${stderr}`)
    })
    return stdout.trim()
  }

  function run(script: string, input?: string): Promise<string> {
    return execute([...network.hosts[0].enter, ...SSH, `set -e; ${script}`], input)
  }

  async function untilNextBoot(): Promise<void> {
    const lastId = bootId
    const isNewBoot = async () => {
      bootId = await run('cat /proc/sys/kernel/random/boot_id')
      return bootId !== lastId
    }
    const limits = { timeoutMs: GUEST_HANG_MS, intervalMs: 2_000, hint: () => output }
    await until('the guest to boot', async () => qemu.exitCode !== null || (await isNewBoot()), limits)
    if (qemu.exitCode !== null) throw new Error(`qemu exited with ${qemu.exitCode}:\n${output}`)
    await run('systemctl start multi-user.target')
  }

  async function stop(): Promise<void> {
    qemu.kill('SIGKILL')
    await exited
  }

  try {
    await untilNextBoot()
  } catch (error) {
    await stop()
    throw error
  }

  return {
    run,
    stop,
    async write(path, text, mode = '644') {
      await run(`install -D -m ${mode} /dev/null ${path}; cat > ${path}`, text)
    },
    async reboot() {
      // The connection can close before the command's result arrives.
      await run('systemctl reboot').catch(() => undefined)
      await untilNextBoot()
    },
  }
}
