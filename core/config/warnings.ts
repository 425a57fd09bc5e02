// A value that is valid but probably not intended does not stop a config from loading. It adds a warning to the parsed
// config, and the host that runs the config logs it.
import type { ErrorCode } from '../common/error-code.ts'
import { bareDurations } from '../schema/duration.ts'
import { type ConfigPath, configMessage, valueAt } from '../schema/errors.ts'

/** A config value that is accepted, but probably does not mean what its author intended. */
export interface ConfigWarning {
  /** Stable, for programs. docs/reference/errors.md lists the codes. */
  readonly code: string
  /** The keys and list positions that lead to the option. */
  readonly path: ConfigPath
  /** Names the file and the option, how rollcall reads the value, and what to write. It never contains a secret. */
  readonly message: string
}

/** Creates a warning about the option at `path`. */
export type Warn = (code: ErrorCode, path: ConfigPath, sentence: string) => ConfigWarning

/** Returns the {@link Warn} function for one config. `where` gives an option's file, with the line if it is known. */
export function createWarn(where: (path: ConfigPath) => string): Warn {
  return (code, path, sentence) => ({ code, path, message: configMessage(where(path), path, sentence) })
}

/** Warns about each duration in a config that is a plain number. `raw` is the config as written. */
export function durationWarnings(schema: unknown, raw: unknown, warn: Warn): ConfigWarning[] {
  return bareDurations(schema, raw).map((path) => {
    const amount = valueAt(raw, path) as number
    const sentence = `${amount} has no unit and is read as ${amount}ms. Write ${amount}s for seconds, or ${amount}ms to keep it.`
    return warn('duration_without_unit', path, sentence)
  })
}
