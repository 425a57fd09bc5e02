// What looks right in an editor and is not. The first form that a character has names it.
const NAMES: readonly (readonly [RegExp, string])[] = [
  [/ /, 'a space'],
  [/[\n\r\u2028\u2029]/, 'a line break'],
  [/\t/, 'a tab'],
  [/[\u00a0\u202f]/, 'a no-break space'],
  [/\u200b/, 'a zero-width space'],
  [/\ufeff/, 'a byte order mark'],
  [/\u00ad/, 'a soft hyphen'],
  [/[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/, 'a direction mark'],
  [/\ufffd/, 'a character that is no UTF-8'],
  [/[\u2018-\u201f\u00ab\u00bb\u2039\u203a]/, 'a typographic quote'],
  [/[\p{Pd}\u2212]/u, 'a dash that is no hyphen'],
  [/\p{Zs}/u, 'a space that is no ordinary one'],
  [/[\p{Cc}\p{Cf}\p{DI}]/u, 'an invisible character'],
]
const ODD = /[^ -~]|^ | $/u
const QUOTED = /^"[^"]*"$|^'[^']*'$|^`[^`]*`$/

/** A character that looks right and is not. */
export interface Slip {
  readonly index: number
  /** `a zero-width space`. A letter beyond ASCII is named by its code alone, since it may be a part of a secret. */
  readonly what: string
}

/** Finds the first character that is not printable ASCII, or a space at an end. */
export function findSlip(text: string): Slip | undefined {
  const found = ODD.exec(text)
  if (found === null) return undefined
  const { 0: odd, index } = found
  const code = odd.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')
  const what = NAMES.find(([form]) => form.test(odd))?.[1] ?? `a character beyond ASCII (U+${code})`
  return { index, what }
}

/** Says what in a text looks right and is not: `a zero-width space before the 1`. Of a secret it repeats nothing. `variable` is where the text comes from. */
export function describeSlip(text: string, isSecret = false, variable?: string): string | undefined {
  const [inside, of] = variable === undefined ? ['inside', ''] : [`inside ${variable}`, ` of ${variable}`]
  if (QUOTED.test(text)) return `a quote at each end${of}`
  const slip = findSlip(text)
  if (slip === undefined) return undefined
  const { index, what } = slip
  const [next] = /[!-~]/.exec(text.slice(index)) ?? []
  if (next === undefined) return `${what} at the end${of}`
  if (!isSecret) return `${what} before the ${next}`
  return index === 0 ? `${what} at the start${of}` : `${what} ${inside}`
}
