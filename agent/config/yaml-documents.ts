// Parses YAML in bounded time and memory. A limit on the size of the file is not enough: the parser needs up to 1 kB
// for each character of a string like `[[[[…`, and a few lines of aliases can expand to more than fits in memory.
import { Composer, CST, type Document, isAlias, isMap, isNode, isScalar, Lexer, Parser, visit } from 'yaml'
import type { LineCounter, Node, YAMLMap } from 'yaml'

// 50,000 nodes with two `meta` entries each are 250,000 values and 950,000 tokens.
const MAX_VALUES = 300_000
const MAX_TOKENS = 1_000_000
const MAX_CHARACTERS = 32 * 1024 * 1024
// A config has 10 levels, and a Kubernetes manifest that contains a schema has about 40.
const MAX_DEPTH = 100
// Each of these begins a value, and so does each colon. They show that there are too many before the parser has built any.
const ENTRY_MARKS = new Set(['[', '{', ',', '-', '?'])

/** How to parse a text, and how to report its problems. An offset is undefined if the whole file is meant. */
export interface YamlOptions {
  /** Throws the error for invalid YAML. `what` quotes nothing from the text. */
  readonly fail: (offset: number | undefined, what: string) => never
  /** Throws the error for an exceeded limit. `limit` reads like `more than 100 levels`. */
  readonly exceed: (offset: number | undefined, limit: string) => never
  readonly lineCounter?: LineCounter
  /** `failsafe` reads each scalar as a string. @default the core schema of YAML 1.2 */
  readonly schema?: 'failsafe'
}

/** Parses the documents of a file one by one. An empty file has one. */
export function* documentsOf(text: string, options: YamlOptions): Generator<Document.Parsed> {
  requireFewTokens(text, options)
  const { lineCounter, schema = 'core', exceed } = options
  // The library's check for duplicate keys takes quadratic time. Tags such as !!set give values that JSON does not have.
  const composer = new Composer({ schema, merge: true, stringKeys: true, uniqueKeys: false, resolveKnownTags: false })
  const parser = new Parser(lineCounter?.addNewLine)
  const compose = (token: CST.Token) => withoutStackTraces(() => [...composer.next(token)])
  lineCounter?.addNewLine(0)
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) yield* compose(token)
    if (parser.stack.length > MAX_DEPTH) exceed(parser.offset, `more than ${MAX_DEPTH} levels of nesting`)
  }
  for (const token of parser.end()) yield* compose(token)
  yield* composer.end(true, text.length)
}

/** Converts a document without syntax errors to plain values. Each alias in `document` is replaced by its target. */
export function valuesOf(document: Document.Parsed, options: YamlOptions): unknown {
  expandAliases(document, options)
  try {
    return document.toJS()
  } catch {
    // Without aliases, nothing else can fail.
    return options.fail(undefined, 'a merge key (<<) needs a map or a list of maps')
  }
}

/** Where a node starts in the text. */
export function offsetOf(node: unknown): number | undefined {
  return isNode(node) ? node.range?.[0] : undefined
}

/** Counts tokens in a separate pass, which keeps nothing in memory. */
function requireFewTokens(text: string, { exceed }: YamlOptions): void {
  let [tokens, entries, keys] = [0, 0, 0]
  for (const lexeme of new Lexer().lex(text)) {
    if (lexeme === CST.SCALAR || lexeme.startsWith(' ')) continue
    if (ENTRY_MARKS.has(lexeme)) entries++
    if (lexeme === ':') keys++
    if (Math.max(entries, keys) > MAX_VALUES) exceed(undefined, `more than ${MAX_VALUES} values`)
    if (++tokens > MAX_TOKENS)
      exceed(undefined, `more than ${MAX_TOKENS} keys, values, punctuation marks and line breaks`)
  }
}

/** The library creates an Error for every mistake. With stack traces, a million of them take more than 1 GB. */
function withoutStackTraces<Result>(work: () => Result): Result {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    return work()
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

/**
 * Applies the limits to the expanded document. The library's own limit counts aliases and not their size, and it
 * searches the document again for each one.
 */
function expandAliases(document: Document.Parsed, options: YamlOptions): void {
  const { fail, exceed } = options
  const anchors = new Map<string, Node>()
  let [values, characters] = [0, 0]
  visit(document, {
    Node(key, node, parents) {
      if (isAlias(node)) {
        const target = anchors.get(node.source)
        if (target !== undefined && !parents.includes(target)) return target
        return fail(offsetOf(node), 'an alias (*) has no anchor (&) before it')
      }
      if (node.anchor !== undefined) anchors.set(node.anchor, node)
      // An alias leads to this node again, and must not undo a later anchor with the same name.
      delete node.anchor
      // An entry of a map counts at its key, because it may have no value.
      if (key !== 'value') values++
      if (isScalar(node)) characters += String(node.value).length
      if (values > MAX_VALUES) exceed(undefined, `more than ${MAX_VALUES} values, counted at each alias (*)`)
      if (characters > MAX_CHARACTERS)
        exceed(undefined, `more than ${MAX_CHARACTERS} characters, counted at each alias (*)`)
      // Each level of maps has two parents: the map and the pair.
      if (parents.length > 2 * MAX_DEPTH) exceed(offsetOf(node), `more than ${MAX_DEPTH} levels of nesting`)
      if (isMap(node)) requireUniqueKeys(node, options)
      return undefined
    },
  })
}

function requireUniqueKeys({ items }: YAMLMap, { fail }: YamlOptions): void {
  const names = new Set<string>()
  for (const { key } of items) {
    const name = String(key)
    if (names.has(name) && name !== '<<') fail(offsetOf(key), 'Map keys must be unique')
    names.add(name)
  }
}
