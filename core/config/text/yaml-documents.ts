// Parses YAML in bounded memory. The parser needs up to 1 kB for each character of a string like `[[[[…`, and as much for each error that it
// reports, so a limit on the size of the file is not enough.
import { Composer, CST, type Document, Lexer, type LineCounter, Parser } from 'yaml'

/** The maximum number of values in a file. 50,000 nodes with two `meta` entries each are 250,000 values and 950,000 tokens. */
export const MAX_VALUES = 300_000
const MAX_TOKENS = 1_000_000
// Each of these begins a value, and so does each colon. They show that there are too many before the parser has built any.
const ENTRY_MARKS = new Set(['[', '{', ',', '-', '?'])
// A config has 10 levels, and a Kubernetes manifest that contains a schema has about 40.
const MAX_DEPTH = 100
// Callers read only the first.
const MAX_ERRORS = 10

/** The options of {@link documentsOf}. */
export interface YamlOptions {
  /** Throws the error for an exceeded limit, at an offset or for the whole file. `limit` reads like `more than 100 levels`. */
  readonly exceed: (offset: number | undefined, limit: string) => never
  readonly lineCounter?: LineCounter
  /** `failsafe` reads each scalar as a string. @default the core schema of YAML 1.2 */
  readonly schema?: 'failsafe'
}

/** The private members of the composer that collect errors. The library has no option to stop after the first. */
interface ErrorCollector {
  onError: (source: unknown, code: string, message: string, isWarning?: boolean) => void
  readonly errors: readonly unknown[]
  readonly warnings: readonly unknown[]
}

/** Parses the documents of a file one by one. An empty file has one. Each has only its first few syntax errors, and may have duplicate keys. */
export function documentsOf(text: string, options: YamlOptions): Generator<Document.Parsed> {
  requireFewTokens(text, options)
  const { schema } = options
  // Warnings on stderr would quote keys.
  const composer = new Composer({ logLevel: 'error', uniqueKeys: false, ...(schema && { schema }) })
  const collector = composer as unknown as ErrorCollector
  const report = collector.onError
  collector.onError = (source, code, message, isWarning) => {
    if ((isWarning ? collector.warnings : collector.errors).length < MAX_ERRORS)
      report(source, code, message, isWarning)
  }
  return composer.compose(syntaxOf(text, options), true, text.length)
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

function* syntaxOf(text: string, { exceed, lineCounter }: YamlOptions): Generator<CST.Token> {
  const parser = new Parser(lineCounter?.addNewLine)
  lineCounter?.addNewLine(0)
  let errors = 0
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      if (token.type === 'document') errors = 0
      if (token.type !== 'error' || errors++ < MAX_ERRORS) yield token
    }
    if (parser.stack.length > MAX_DEPTH) exceed(parser.offset, `more than ${MAX_DEPTH} levels of nesting`)
  }
  yield* parser.end()
}
