import { enableCompileCache } from 'node:module'
import { join } from 'node:path'

// Hundreds of processes load the same modules. With this cache, only the first one strips their types and compiles them.
process.env.NODE_COMPILE_CACHE = join(import.meta.dirname, '../node_modules/.cache/compiled')
enableCompileCache()
