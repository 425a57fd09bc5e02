// Generates docs/reference/exports.md from the JSDoc of the package's exports, with the compiler's own checker.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { API, type Checker, SignatureKind, type Symbol, SymbolFlags } from 'typescript/sync'

const ROOT = join(import.meta.dirname, '..')

const HEAD = `# Exports

Each line is the first sentence of an export's JSDoc. Your editor shows the rest, and describes the types.
[Entries and bundlers](../guides/javascript.md#entries-and-bundlers) says where each entry runs.

\`rollcall\` itself exports all of \`rollcall/client\` and \`rollcall/core\`.
`

interface Row {
  readonly name: string
  readonly kind: 'function' | 'value' | 'type'
  readonly summary: string
}

/** The text of docs/reference/exports.md. Throws if an export has no JSDoc. */
export function exportsPage(): string {
  const api = new API()
  try {
    const [project] = api.createSnapshot({ openProjects: [join(ROOT, 'tsconfig.build.json')] }).getProjects()
    if (project === undefined) throw new TypeError('tsconfig.build.json is not a project.')
    const { checker, program } = project
    const described = new Set<string>()
    const sections = entries().map(([entry, file]) => {
      const source = program.getSourceFile(file)
      const module = source && checker.getSymbolAtLocation(source)
      if (module === undefined) throw new TypeError(`${file} is not in tsconfig.build.json.`)
      return sectionOf(entry, rowsOf(entry, checker.getExportsOfModule(module), checker), described)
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

/** The exports, in alphabetical order. */
function rowsOf(entry: string, symbols: readonly Symbol[], checker: Checker): Row[] {
  const rows = symbols.map((symbol) => {
    const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
    const summary = firstSentence(checker.getDocumentationCommentOfSymbol(target))
    if (summary === '')
      throw new TypeError(`${symbol.name} of ${entry} has no JSDoc. Add a sentence that says what it is.`)
    return { name: symbol.name, kind: kindOf(target, checker), summary }
  })
  return rows.toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
}

/** Only names the exports that an earlier section describes. `described` has those lines, and gets the new ones. */
function sectionOf(entry: string, rows: readonly Row[], described: Set<string>): string {
  const fresh = rows.filter((row) => !described.has(lineOf(row)))
  const repeated = rows.filter((row) => described.has(lineOf(row))).map(({ name }) => `\`${name}\``)
  for (const row of fresh) described.add(lineOf(row))
  const values = fresh.filter(({ kind }) => kind !== 'type').map(lineOf)
  const types = fresh.filter(({ kind }) => kind === 'type').map(({ name }) => `\`${name}\``)

  const paragraphs = [`## \`${entry}\`\n`, values.join('')]
  if (types.length > 0) paragraphs.push(`Types: ${types.join(', ')}.\n`)
  if (repeated.length > 0) paragraphs.push(`Also, as above: ${repeated.join(', ')}.\n`)
  return paragraphs.join('\n')
}

function lineOf({ name, kind, summary }: Row): string {
  return `- \`${name}${kind === 'function' ? '()' : ''}\`: ${summary}\n`
}

function kindOf(symbol: Symbol, checker: Checker): Row['kind'] {
  const type = symbol.flags & SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : undefined
  if (type === undefined) return 'type'
  return checker.getSignaturesOfType(type, SignatureKind.Call).length > 0 ? 'function' : 'value'
}

function firstSentence(comment: string): string {
  const text = comment.replaceAll(/\s+/g, ' ').trim()
  return text.replace(/(?<=\.) .*/, '')
}
