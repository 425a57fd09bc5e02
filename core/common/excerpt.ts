// Helpers for putting untrusted text into messages. A value from a config, a source or a peer may be huge, may contain terminal control
// characters, or may be a URL with a password, so a message quotes it only through one of these functions.

// More names than this are hard to read in one sentence.
const MAX_NAMES = 5
const MAX_CHARACTERS = 80
// The part of a string after its last word boundary. Dots, colons and slashes are not boundaries: half an address would look like another one.
const LAST_WORD = /[^\s"',;(){}[\]<>|]*$/
// Up to a period that ends a word. A period inside quotes belongs to the quoted value.
const FIRST_SENTENCE = /^(?:"(?:\\.|[^"\\])*"|[^"])+?(?=\.(?: |$))/
// Control characters, direction marks, line separators and zero-width characters. They can hide text, reorder it, or control a terminal.
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{DI}]/gu

/** Describes an untrusted value for a message: on one line, with at most `max` characters of a string. Never throws, whatever the value is. */
export function excerpt(value: unknown, max = MAX_CHARACTERS): string {
  if (typeof value === 'string') return quote(value, max)
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  if (value === undefined || value === null) return 'nothing'
  if (typeof value !== 'object') return `a ${typeof value}`
  if (Array.isArray(value)) return value.length === 0 ? 'an empty list' : `a list of ${value.length}`
  const keys = Object.keys(value)
  return keys.length === 0 ? 'an empty map' : `a map with ${listNames(keys)}`
}

/** Returns a name unchanged if it is plain, else in quotes, so that the sentence stays on one line. */
export function quoteName(name: string): string {
  return /^[\w-]{1,999}$/.test(name) ? name : excerpt(name)
}

/** Lists the first few names, and says how many more there are. */
export function listNames(names: readonly string[], maxLength = 200): string {
  const more = names.length - MAX_NAMES
  const first = shorten(
    names
      .slice(0, MAX_NAMES)
      .join(', ')
      .replace(/[^ -~]/g, '?'),
    maxLength,
  )
  return more > 0 ? `${first} and ${more} more` : first
}

/** Truncates a string at a word boundary. If the first word is longer than `max` characters, returns the string's length instead. */
export function shorten(text: string, max: number): string {
  if (text.length <= max) return text
  const beginning = text
    .slice(0, max + 1)
    .replace(LAST_WORD, '')
    .slice(0, max)
    .trimEnd()
  return beginning === '' ? `(${text.length} characters)` : `${beginning}…`
}

/** Returns the first line of a foreign error message, in printable ASCII, since it is written to a log. */
export function firstLine(text: string, max = 200): string {
  const [line = ''] = text.trim().split('\n', 1)
  return shorten(line.replace(/[^ -~]/g, '?'), max)
}

/** Replaces each control or invisible character of a line by `?`. Joiners and variation selectors stay: some languages and emoji need them. */
export function printable(line: string): string {
  return line.replace(UNPRINTABLE, (character) => (/\p{Join_C}|\p{VS}/u.test(character) ? character : '?'))
}

/** Writes the control and invisible characters in JSON as `\u202e`. The value stays the same, and the text is safe to show. */
export function printableJson(json: string): string {
  // `JSON.stringify` has escaped those below the space, except in its own indentation.
  if (!/[^\0-~]/.test(json)) return json
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return json.replace(UNPRINTABLE, (character) => (character < ' ' ? character : character.replace(/[^]/g, escaped)))
}

/** Returns the first sentence of a message without its period: what failed, without the advice. It is for use inside another message. */
export function factOf(message: string): string {
  return FIRST_SENTENCE.exec(message)?.[0] ?? message
}

/** Joins several messages into one string, adding a period to each that needs one. The last message stays as it is. */
export function joinMessages(messages: readonly string[]): string {
  return messages
    .map((message, index) => (index < messages.length - 1 && !/[.?]$/.test(message) ? `${message}.` : message))
    .join(' ')
}

/**
 * Removes the credentials from the URLs in a sentence, because more people can read messages than the config. Credentials end at the last `@` of
 * a word, because a password may contain any character.
 */
export function hideCredentials(text: string): string {
  return text.replace(/\/\/\S*@/g, '//…@')
}

/** Quotes a string, truncated and without the parts of a URL that may be secret: credentials, query and fragment. */
function quote(text: string, max: number): string {
  return printableJson(JSON.stringify(shorten(hideCredentials(text).replace(/(:\/\/[^?#\s]*[?#]).+/, '$1…'), max)))
}
