import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import peers from '../peers/package.json' with { type: 'json' }

/** A version of Node that the package supports. */
export interface PromisedNode {
  /** The full version, for example 24.21.0. */
  readonly version: string
  /** The directory of its `node`. */
  readonly bin: string
  /** Whether to skip its tests: `false`, or a line that says what to install. */
  readonly missing: string | false
}

/** The oldest version that `engines` allows. Only the command runs on it. */
export function oldestNode(): PromisedNode {
  return peer(peers.dependencies['node-20'], 'node-20')
}

/** For the libraries: the oldest version that runs TypeScript, the one that runs the tests, and the newest. With `PEERS=required` a missing one is an error. */
export function promisedNodes(): readonly [PromisedNode, PromisedNode, PromisedNode] {
  const { 'node-22': oldest, 'node-26': newest } = peers.dependencies
  const own = { version: process.versions.node, bin: dirname(process.execPath), missing: false } as const
  return [peer(oldest, 'node-22'), own, peer(newest, 'node-26')]
}

function peer(dependency: string, name: string): PromisedNode {
  const version = dependency.replace('npm:node@', '')
  const bin = fileURLToPath(new URL(`../peers/node_modules/${name}/bin`, import.meta.url))
  if (existsSync(`${bin}/node`)) return { version, bin, missing: false }
  const line = `needs Node ${version}: run (cd test/peers && npm ci)`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return { version, bin, missing: line }
}
