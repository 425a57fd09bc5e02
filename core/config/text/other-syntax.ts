// Recognizes a config in another language. YAML's own message for it speaks of implicit keys, which does not lead to the cause.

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
 * Says where a text is Elixir, TOML or INI, and what to do. `suspect` is the offset of what YAML cannot read. No other line counts as TOML,
 * because a script in a valid config may have the same form. It quotes nothing.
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
