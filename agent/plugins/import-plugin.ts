// Imports a plugin's module and checks its shape. Each problem is a config error at the plugin's entry in `sources`.
import { access } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RollcallError } from '../../core/common/error.ts'
import { excerpt, firstLine } from '../../core/common/excerpt.ts'
import { isSourcePath } from '../../core/sources/custom.ts'
import { importModule } from './import-module.ts'
import type { SourcePlugin } from './plugin.ts'

type MakeConfigError = (sentence: string) => RollcallError
type Factory = (this: { readonly signal: AbortSignal }) => unknown
type ModuleExports = Readonly<Record<string, unknown>>

/**
 * Imports the file or npm package that `kind` names, resolved from `directory`, and returns its plugin. Throws the error that `fail` makes if
 * there is none. A factory gets `signal`, which ends its instance.
 */
export async function importPlugin(
  kind: string,
  { directory, signal }: { directory: string; signal: AbortSignal },
  fail: MakeConfigError,
): Promise<SourcePlugin<unknown>> {
  const loaded = isSourcePath(kind)
    ? await importFile(resolve(directory, kind), fail)
    : await importPackage(kind, resolve(directory), fail)
  const exported = exportOf(loaded)
  if (exported === undefined) {
    throw fail(
      `the plugin needs a default export or one named source (its exports: ${Object.keys(loaded).join(', ') || 'none'})`,
    )
  }
  const plugin = typeof exported === 'function' ? await create(exported as Factory, signal, fail) : exported
  return requirePlugin(plugin, fail)
}

async function importFile(file: string, fail: MakeConfigError): Promise<ModuleExports> {
  try {
    await access(file)
  } catch (cause) {
    throw fail(`cannot read the plugin file ${file} (${(cause as NodeJS.ErrnoException).code})`)
  }
  try {
    return await importModule(pathToFileURL(file).href)
  } catch (cause) {
    throw fail(`cannot load the plugin: ${reasonOf(cause)}`)
  }
}

async function importPackage(specifier: string, directory: string, fail: MakeConfigError): Promise<ModuleExports> {
  const { resolvePackage } = await import('./resolve-package.ts')
  const entry = resolvePackage(specifier, directory)
  if ('problem' in entry) throw fail(entry.problem)
  try {
    return await importModule(pathToFileURL(entry.file).href)
  } catch (cause) {
    // No version of Node.js strips the types of a file under node_modules.
    const isTypeScript = /[/\\]node_modules[/\\].*\.[cm]?ts$/.test(entry.file)
    const reason = isTypeScript ? 'its entry point is TypeScript. Publish it compiled to JavaScript' : reasonOf(cause)
    throw fail(`the package is installed, but importing it failed: ${reason}`)
  }
}

function exportOf(loaded: ModuleExports): unknown {
  const exported = (loaded['default'] ?? loaded['source']) as ModuleExports | undefined
  if (typeof exported !== 'object' || (exported?.['look'] ?? exported?.['watch']) !== undefined) return exported
  // The default export of CommonJS is its whole `exports` object. TypeScript and Babel put the module's own exports inside that.
  return exported?.['default'] ?? exported?.['source'] ?? exported
}

async function create(factory: Factory, signal: AbortSignal, fail: MakeConfigError): Promise<unknown> {
  try {
    // Not as an argument: a factory may have optional parameters of its own, such as a client for its tests.
    return await factory.call({ signal })
  } catch (cause) {
    const isPortInUse = (cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
    const advice = isPortInUse ? '. If its previous instance has the port, restart the agent, or listen in watch' : ''
    throw fail(`the plugin's factory function failed: ${reasonOf(cause)}${advice}`)
  }
}

function requirePlugin(exported: unknown, fail: MakeConfigError): SourcePlugin<unknown> {
  const source = exported as Partial<Record<keyof SourcePlugin, unknown>> | null
  if (typeof source !== 'object' || source === null || (source.look ?? source.watch) === undefined) {
    throw fail(`the plugin must be an object with look or watch, but is ${excerpt(exported)}`)
  }
  for (const key of ['look', 'watch', 'leave', 'listenMs'] as const) {
    const method = source[key]
    if (method !== undefined && typeof method !== 'function') {
      throw fail(`the plugin's ${key} must be a function, but is ${excerpt(method)}`)
    }
  }
  if (source.periodMs !== undefined) requireDuration('periodMs', source.periodMs, fail)
  const { parse } = (source.options ?? { parse: () => undefined }) as { parse?: unknown }
  if (typeof parse !== 'function')
    throw fail(`the plugin's options must have a parse function, but is ${excerpt(source.options)}`)
  return source as SourcePlugin<unknown>
}

/** Throws the error that `fail` makes if the plugin's `listenMs` gives no duration for these options. */
export function checkListenMs(plugin: SourcePlugin<unknown>, options: unknown, fail: MakeConfigError): void {
  if (plugin.listenMs === undefined) return
  let ms: unknown
  try {
    ms = plugin.listenMs(options)
  } catch (cause) {
    throw fail(`the plugin's listenMs failed: ${reasonOf(cause)}`)
  }
  requireDuration('listenMs', ms, fail)
}

function requireDuration(name: string, ms: unknown, fail: MakeConfigError): void {
  if (typeof ms === 'number' && ms > 0 && ms < Infinity) return
  throw fail(`the plugin's ${name} must be a positive number of milliseconds, but is ${excerpt(ms)}`)
}

/** The first line of what a plugin threw, because a reason must fit in one sentence. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return excerpt(error)
  // The message of fetch says only that it failed; the cause has the code.
  const { code } = (error.cause ?? {}) as { code?: unknown }
  return firstLine(`${error.message || error.name}${typeof code === 'string' ? ` (${code})` : ''}`)
}
