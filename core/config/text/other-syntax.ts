// Recognizes a config that is written in another language. The YAML parser would report "implicit keys", which does not point to the cause.

/** An option that is written as in TOML, INI or an env file: `interval = 5s`. */
export const ASSIGNMENT = /^[ \t-]*[\w.]+[ \t]*=/
// At the start of a line this is never YAML that rollcall accepts, although it may parse.
const ELIXIR = /^(config :\w+,|import Config\b)/m
const TABLE = /^\[\[?[\w.-]+\]\]?\s*$/

const IS_ELIXIR =
  'This is Elixir code, and rollcall reads YAML. Run rollcall init in the project to translate its libcluster config, or see docs/guides/migrating.md.'
const IS_TOML =
  'YAML has a colon between a key and its value, and no [sections]. Write interval: 5s, not interval = 5s, and indent to nest.'

/**
 * Finds Elixir, TOML or INI syntax, and says what to do. `suspect` is the offset at which the YAML parser failed. Only that line is checked for
 * TOML, because a script in a valid config may look the same. The message quotes nothing.
 */
export function otherSyntaxIn(
  text: string,
  suspect: number | undefined,
): { offset: number; sentence: string } | undefined {
  const elixir = text.search(ELIXIR)
  if (elixir >= 0) return { offset: elixir, sentence: IS_ELIXIR }
  if (suspect === undefined) return undefined
  const offset = text.slice(0, suspect).lastIndexOf('\n') + 1
  const [line = ''] = text.slice(offset).split('\n', 1)
  if (ELIXIR.test(line.trim())) return { offset, sentence: IS_ELIXIR }
  return ASSIGNMENT.test(line) || TABLE.test(line) ? { offset, sentence: IS_TOML } : undefined
}
