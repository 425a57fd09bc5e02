import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import peers from '../peers/package.json' with { type: 'json' }

/** A version of Node. */
export interface PromisedNode {
  /** The full version, for example 26.0.0. */
  readonly version: string
  /** The directory of its `node`. */
  readonly bin: string
  /** Whether to skip its tests: `false`, or a line that says what to install. */
  readonly missing: string | false
}

/** The oldest version that `engines` allows. */
export function oldestNode(): PromisedNode {
  return peer('node-oldest')
}

/** A version that rollcall refuses. It cannot even run TypeScript. */
export function unsupportedNode(): PromisedNode {
  return peer('node-unsupported')
}

/** The oldest version, and the one that runs the tests. With `PEERS=required` a missing one is an error. */
export function promisedNodes(): readonly [PromisedNode, PromisedNode] {
  const own = { version: process.versions.node, bin: dirname(process.execPath), missing: false } as const
  return [oldestNode(), own]
}

function peer(name: string): PromisedNode {
  const version = peers.dependencies[name].replace('npm:node@', '')
  const bin = fileURLToPath(new URL(`../peers/node_modules/${name}/bin`, import.meta.url))
  if (existsSync(`${bin}/node`)) return { version, bin, missing: false }
  const line = `needs Node ${version}: run (cd test/peers && npm ci)`
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return { version, bin, missing: line }
}
