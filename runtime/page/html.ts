import { printable } from '../../core/common/excerpt.ts'

const SOURCE = Symbol('html')

/** Text that is HTML already. Only {@link html} makes it: its key is a symbol, which no JSON from outside can have. */
export interface Html {
  readonly [SOURCE]: string
}

type Content = string | number | false | undefined | Html | readonly Content[]

/** Renders a template. Escapes every interpolated string, so that a name or an error cannot contain markup. Omits `undefined` and `false`. */
export function html({ raw }: TemplateStringsArray, ...parts: Content[]): Html {
  return { [SOURCE]: String.raw({ raw }, ...parts.map(sourceOf)) }
}

/** Returns HTML as text, for a response. */
export function sourceOf(part: Content): string {
  if (part === undefined || part === false) return ''
  if (typeof part === 'string') return escaped(part)
  if (typeof part === 'number') return String(part)
  return SOURCE in part ? part[SOURCE] : part.map(sourceOf).join('')
}

/** A direction mark in a text would reorder what follows it on the page. Line breaks and tabs stay, for `<pre>`. */
function escaped(text: string): string {
  return text.replace(/[^\t\n -~]+/g, printable).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
}

/** Puts a number before a noun: `1 member`, `2 members`. */
export function describeCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** The symbol of each style, for a title. style.ts puts the same ones before the elements of these classes. */
export const SYMBOLS = { ok: '✓', wait: '!', bad: '✕' } as const
