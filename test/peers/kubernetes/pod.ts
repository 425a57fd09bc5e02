import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Server } from 'node:net'
import { pipeline } from 'node:stream/promises'
import type { TestContext } from 'node:test'
import type { Host } from '../../support/namespaces.ts'

// As a kubelet does it for each container. The mounts and the host name end with the program.
const WITH_ACCOUNT = `
  folder=/run/secrets/kubernetes.io/serviceaccount
  mount -t tmpfs none /run && mkdir -p $folder && mount --bind "$0" $folder &&
  mount -t tmpfs none /var/lib && mkdir /var/lib/rollcall &&
  echo "$1" > /proc/sys/kernel/hostname && shift && exec "$@"`

/** Arguments before a program that run it as in a pod: with the files of a service account, a host name, and an empty /var/lib/rollcall. */
export function enterPod(
  { enter }: Host,
  { serviceAccount, hostname }: { serviceAccount: string; hostname: string },
): string[] {
  return [...enter, 'unshare', '--uts', 'sh', '-c', WITH_ACCOUNT, serviceAccount, hostname]
}

/** Makes a port of this host's loopback reachable on the loopback of another host. */
export async function lendPort(t: TestContext, { enter }: Host, port: number): Promise<void> {
  // A socket stays in the network where it was opened, whoever holds it.
  const open = `const server = require('net').createServer().listen(${port}, '127.0.0.1', () => process.send('', server))`
  const [program, ...args] = [...enter, process.execPath, '-e', open] as const
  const child = spawn(program ?? '', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const [, server] = (await once(child, 'message')) as [string, Server]
  child.kill()
  t.after(() => server.close())
  server.on('connection', (socket) => {
    // The agent and the API server may end a connection at any time.
    pipeline(socket, connect(port, '127.0.0.1'), socket).catch(() => undefined)
  })
}
