// Finds a plugin's npm package from the config's directory. Node.js has no stable API for that: `import.meta.resolve` starts at rollcall's own
// install, and `require.resolve` cannot see an `exports` map that has only `import`.
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { moduleResolve } from 'import-meta-resolve'
import { firstLine } from '../../core/common/excerpt.ts'
import { isSourcePath } from '../../core/sources/custom.ts'

// The export conditions of `import`.
const CONDITIONS = new Set(['node', 'import', 'module-sync'])

/** The file to import, or a sentence that says why there is none. */
export type PackageEntry = { readonly file: string } | { readonly problem: string }

/** Resolves a package name, with or without a subpath, as a module in the absolute `directory` would: by `import`, else by `require`. */
export function resolvePackage(specifier: string, directory: string): PackageEntry {
  const base = pathToFileURL(join(directory, '/'))
  const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/')
  try {
    return { file: fileURLToPath(moduleResolve(specifier, base, CONDITIONS)) }
  } catch (error) {
    // Check this before trying `require`, which also searches NODE_PATH. pnpm points that at rollcall's own install.
    if (!isInstalled(name, directory)) return { problem: notInstalled({ name, specifier }, directory) }
    const file = resolveByRequire(specifier, base)
    if (file !== undefined) return { file }
    return { problem: `the package ${name} is installed, but has no such entry point: ${entryProblem(error)}` }
  }
}

function isInstalled(name: string, directory: string): boolean {
  if (existsSync(join(directory, 'node_modules', name))) return true
  return dirname(directory) !== directory && isInstalled(name, dirname(directory))
}

function notInstalled({ name, specifier }: { name: string; specifier: string }, directory: string): string {
  const problem = `the package ${name} is not installed in ${directory} or a parent directory`
  // Do not send somebody who meant a file to a stranger's package of that name.
  const path = `./${specifier}`
  if (isSourcePath(path) && existsSync(join(directory, path))) return `${problem}. For the file, write ${path}`
  return `${problem}. Run npm install ${name} in that directory`
}

/** For CommonJS packages that `import` refuses: an `exports` map that has only `require`, or a subpath without a file extension. */
function resolveByRequire(specifier: string, base: URL): string | undefined {
  try {
    return createRequire(base).resolve(specifier)
  } catch {
    // The caller reports the error of `import`.
    return undefined
  }
}

function entryProblem(error: unknown): string {
  return firstLine((error as Error).message.replace(/ imported from .*/s, ''), 400)
}
