import { join } from 'node:path'
import { freePort } from '../../support/free-ports.ts'
import { until } from '../../support/until.ts'
import { type Serving, startProgram } from './child.ts'

/** Starts an etcd of one member with its default settings, and waits until it has elected itself. */
export async function startEtcd({ root, directory }: { root: string; directory: string }): Promise<Serving> {
  const [url, peerUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const flags = {
    'data-dir': join(directory, 'etcd'),
    'listen-client-urls': url,
    'advertise-client-urls': url,
    'listen-peer-urls': peerUrl,
    'initial-advertise-peer-urls': peerUrl,
    'initial-cluster': `default=${peerUrl}`,
  }
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  const child = startProgram('etcd', args, { root })
  try {
    await until('a healthy etcd', async () => (await fetch(`${url}/health`)).ok, { timeoutMs: 30_000 })
  } catch (error) {
    await child.end()
    throw error
  }
  return { ...child, url }
}
