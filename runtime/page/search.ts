import { type Html, html } from './html.ts'

/** The search field of a page. The script sends its text as `q`, so the search also finds what a long list leaves out. */
export function searchField(label: string, search: string): Html {
  return html`<input id="search" type="search" aria-label="${label}" placeholder="${label}" value="${search}">`
}

/** Returns a case-insensitive predicate: whether each word of `search` occurs in one of the strings. */
export function matcherOf(search: string): (texts: readonly (string | undefined)[]) => boolean {
  const words = [...new Set(search.toLowerCase().split(' '))]
  return (texts) => {
    const text = texts.join(' ').toLowerCase()
    return words.every((word) => text.includes(word))
  }
}
