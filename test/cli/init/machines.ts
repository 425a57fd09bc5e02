// Machines on which the printed naming lines run: each has its own interfaces, hostname and /etc/hosts.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { generateFunctionFiles } from '../../../cli/init/function.ts'
import { linesBelow } from '../../support/printed-steps.ts'
import { directoryWith } from '../set-up.ts'
import { ARCHIVE } from './projects.ts'

const REGISTRY = 'topologies: { web: { sources: [{ registry: { store: durable-object } }] } }'

export const CLIENT = join(import.meta.dirname, '../../../clients/erlang/rollcall')

/** What `rollcall init worker` prints in this project. */
export async function workerNotes(t: TestContext, project: Record<string, string>, flags = {}): Promise<string> {
  const directory = await directoryWith(t, { 'rollcall.yaml': REGISTRY, ...project })
  const context = { directory, file: join(directory, 'rollcall.yaml'), env: {}, pack: async () => ARCHIVE }
  const { notes } = await generateFunctionFiles('worker', { ...context, ...flags })
  return notes.join('\n')
}

/** The lines in these notes that name the node. */
export function namingScript(notes: string): string {
  return `${linesBelow(notes, 'In (?:rel/env|the script)').join('\n')}\n`
}

/** Arguments before a program that give it the hostname `web`, which maps to loopback as on Debian by default. */
export async function withHostname(t: TestContext, hosts = '127.0.1.1 web'): Promise<string[]> {
  const directory = await directoryWith(t, { hosts: `127.0.0.1 localhost\n${hosts}\n` })
  const script = 'hostname web && mount --bind "$0" /etc/hosts && exec "$@"'
  return ['unshare', '--uts', '--mount', 'sh', '-c', script, join(directory, 'hosts')]
}

/** Arguments before a program that give it these interfaces, each a name and its addresses, and run `more` first. */
export function withInterfaces(interfaces: readonly string[], more = ''): string[] {
  const commands = interfaces.flatMap((each, index) => {
    const [name, ...addresses] = each.split(' ')
    return [
      `ip link add ${name} up type veth peer name cable${index}`,
      `ip link set cable${index} up`,
      ...addresses.map((address) => `ip addr add ${address} dev ${name}${address.includes(':') ? ' nodad' : ''}`),
    ]
  })
  const script = ['PATH=$PATH:/usr/sbin:/sbin', 'ip link set lo up', ...commands, more, 'exec "$@"']
  return ['unshare', '--net', 'sh', '-ec', script.join('\n'), 'sh']
}

/** A directory for PATH that has only these programs, each a name and the installed program that it links to. */
export async function pathWith(t: TestContext, programs: Record<string, string>): Promise<string> {
  const directory = await directoryWith(t)
  const links = Object.entries(programs).map(([name, program]) => `ln -s "$(command -v ${program})" ${name}`)
  execFileSync('sh', ['-ec', ['PATH=$PATH:/usr/sbin:/sbin', ...links].join('\n')], { cwd: directory })
  return directory
}
