// Generates docs/reference/exports.md from the JSDoc of the package's exports, with the compiler's own checker.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { API, type Checker, SignatureKind, type Symbol, SymbolFlags } from 'typescript/unstable/sync'

const ROOT = join(import.meta.dirname, '..')

const HEAD = `# Exports

Each line is the first sentence of an export's JSDoc. Your editor shows the rest, with options and examples. Deprecated
exports still work, but are not listed. [Entries and bundlers](../guides/javascript.md#entries-and-bundlers) says where
each entry runs.

\`rollcall\` itself exports all of \`rollcall/client\` and \`rollcall/core\`.
`

/** The text of docs/reference/exports.md. Throws if an export has no JSDoc. */
export function exportsPage(): string {
  const api = new API()
  try {
    const [project] = api.updateSnapshot({ openProjects: [join(ROOT, 'tsconfig.build.json')] }).getProjects()
    if (project === undefined) throw new TypeError('tsconfig.build.json is not a project.')
    const { checker, program } = project
    const sections = entries().map(([entry, file]) => {
      const source = program.getSourceFile(file)
      const module = source && checker.getSymbolAtLocation(source)
      if (module === undefined) throw new TypeError(`${file} is not in tsconfig.build.json.`)
      return sectionOf(entry, checker.getExportsOfModule(module), checker)
    })
    return [HEAD, ...sections].join('\n')
  } finally {
    api.close()
  }
}

/** The name and the source file of each entry below the root. */
function entries(): [string, string][] {
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  return Object.entries<{ types: string }>(manifest.exports)
    .filter(([entry]) => entry !== '.')
    .map(([entry, { types }]) => [
      entry.replace('.', 'rollcall'),
      join(ROOT, types.replace(/^\.\/dist|\.d(?=\.ts$)/g, '')),
    ])
}

/** Functions and other values come before the types, each in alphabetical order. */
function sectionOf(entry: string, symbols: readonly Symbol[], checker: Checker): string {
  const rows = symbols.flatMap((symbol) => {
    const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
    // An old name is deprecated where the entry exports it.
    const tags = [symbol, target].flatMap((each) => checker.getJsDocTagsOfSymbol(each))
    if (tags.some(({ name }) => name === 'deprecated')) return []
    const summary = firstSentence(checker.getDocumentationCommentOfSymbol(target))
    if (summary === '')
      throw new TypeError(`${symbol.name} of ${entry} has no JSDoc. Add a sentence that says what it is.`)
    return { name: symbol.name, kind: kindOf(target, checker), summary }
  })
  const lines = rows
    .toSorted((a, b) => Number(a.kind === 'type') - Number(b.kind === 'type') || a.name.localeCompare(b.name, 'en'))
    .map(({ name, kind, summary }) => `| \`${name}\` | ${kind} | ${summary} |\n`)
  return `## \`${entry}\`\n\n| Export | Kind | Description |\n|---|---|---|\n${lines.join('')}`
}

function kindOf(symbol: Symbol, checker: Checker): string {
  const type = symbol.flags & SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : undefined
  if (type === undefined) return 'type'
  const has = (kind: SignatureKind) => checker.getSignaturesOfType(type, kind).length > 0
  if (has(SignatureKind.Construct)) return 'class'
  return has(SignatureKind.Call) ? 'function' : 'value'
}

/** The first sentence of a comment, for a table cell. */
function firstSentence(comment: string): string {
  const text = comment.replaceAll(/\s+/g, ' ').trim()
  return text.replace(/(?<=\.) .*/, '').replaceAll('|', '\\|')
}
