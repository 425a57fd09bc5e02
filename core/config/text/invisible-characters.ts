// Finds paste errors: characters that are invisible in an editor, or look like ASCII but are not. Errors name them, because the user cannot see
// what is wrong with the value.
// The first pattern that matches gives the name.
const NAMES: readonly (readonly [RegExp, string])[] = [
  [/ /, 'a space'],
  [/[\n\r\u2028\u2029]/, 'a line break'],
  [/\t/, 'a tab'],
  [/[\u00a0\u202f]/, 'a no-break space'],
  [/\u200b/, 'a zero-width space'],
  [/\ufeff/, 'a byte order mark'],
  [/\u00ad/, 'a soft hyphen'],
  [/[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/, 'a direction mark'],
  [/\ufffd/, 'an invalid UTF-8 character'],
  [/[\u2018-\u201f\u00ab\u00bb\u2039\u203a]/, 'a typographic quote'],
  [/[\p{Pd}\u2212]/u, 'a non-ASCII dash'],
  [/\p{Zs}/u, 'a non-ASCII space'],
  [/[\p{Cc}\p{Cf}\p{DI}]/u, 'an invisible character'],
]
const SUSPICIOUS = /[^ -~]|^ | $/u
const QUOTED = /^"[^"]*"$|^'[^']*'$|^`[^`]*`$/

/** Matches a line that opens or closes a block of code in Markdown. */
export const CODE_FENCE = /^(```|~~~)/m

/** A character that is invisible or looks like another one. */
export interface PasteError {
  readonly index: number
  /** `a zero-width space`. A non-ASCII letter is named only by its code point, since it may be part of a secret. */
  readonly what: string
}

/** Finds the first character that is not printable ASCII, or a leading or trailing space. */
export function findPasteError(text: string): PasteError | undefined {
  const found = SUSPICIOUS.exec(text)
  if (found === null) return undefined
  const { 0: character, index } = found
  const code = character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')
  const what = NAMES.find(([form]) => form.test(character))?.[1] ?? `a non-ASCII character (U+${code})`
  return { index, what }
}

/**
 * Describes the paste error in a string: `a zero-width space before the 1`. It quotes nothing from a secret. `variable` names the environment
 * variable that the string came from.
 */
export function describePasteError(text: string, isSecret = false, variable?: string): string | undefined {
  const [inside, of] = variable === undefined ? ['inside', ''] : [`inside ${variable}`, ` of ${variable}`]
  if (QUOTED.test(text)) return `a quote at each end${of}`
  const found = findPasteError(text)
  if (found === undefined) return undefined
  const { index, what } = found
  const [next] = /[!-~]/.exec(text.slice(index)) ?? []
  if (next === undefined) return `${what} at the end${of}`
  if (!isSecret) return `${what} before the ${next}`
  return index === 0 ? `${what} at the start${of}` : `${what} ${inside}`
}
