// What the checks of a config report. review.ts runs them.
import type { ErrorCode } from '../common/error-code.ts'
import type { ConfigPath } from '../schema/errors.ts'

/** What a check says about one option. The code `config` refuses the config, and any other is a warning. */
export interface Finding {
  readonly code: ErrorCode
  readonly path: ConfigPath
  readonly sentence: string
}

/** Something to check in a config that rollcall accepts. */
export interface ConfigWarning {
  /** Stable, for programs. docs/reference/errors.md lists the codes. */
  readonly code: string
  /** The keys and list positions that lead to the option. */
  readonly path: ConfigPath
  /** Names the file and the option, how rollcall reads the value, and what to write. It never contains a secret. */
  readonly message: string
}

/** The finding that refuses the option at `path`. */
export function refusal(path: ConfigPath, sentence: string): Finding {
  return { code: 'config', path, sentence }
}
