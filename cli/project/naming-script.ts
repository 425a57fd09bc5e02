import { readFileSync } from 'node:fs'

const FILE = new URL('../../clients/erlang/rollcall/priv/node-name.sh', import.meta.url)

/** The client's script that names a node. The build replaces this module with the text: see `scripts/bundling.ts`. */
export const NAMING_SCRIPT = readFileSync(FILE, 'utf8')
