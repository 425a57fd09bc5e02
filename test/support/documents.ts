import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseYaml } from '../../agent/config/yaml.ts'
import { SOURCES } from '../../cli/config/sources.ts'

const ROOT = join(import.meta.dirname, '../..')
const PATTERNS = [
  '*.md',
  'docs/**/*.md',
  'beam/*.md',
  'infra/*.md',
  'infra/monitoring/*.md',
  'clients/*/*.md',
  'examples/*.md',
  'examples/*/*.md',
  'test/*.md',
  'test/lab/*/*.md',
]

/** The text that the documents contain in place of a hash. */
export const PLACEHOLDER = '<printed by rollcall token>'

/** The environment variables of the examples. */
export const exampleEnv: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.values(SOURCES).flatMap(({ example }) =>
      Array.from(example.matchAll(/\$\{(\w+)\}/g), ([, name]) => [name, 'any']),
    ),
  ),
  RELEASE_COOKIE: 'a',
  COOKIE: 'b',
  ROLLCALL_TOKEN: 'c',
  GOSSIP_SECRET: 'd',
  CONSUL_TOKEN: 'e',
  CLUSTER: 'f',
  INVENTORY_TOKEN: 'g',
  DATABASE_URL: 'postgres://h',
  FLY_APP_NAME: 'app',
  NODE_NAME: 'app@10.0.0.5',
}

/** A document of the repository, with its path from the root. */
export interface Document {
  readonly path: string
  readonly text: string
}

/** Every document of the repository, by path. */
export async function documents(): Promise<Document[]> {
  const paths = globSync(PATTERNS, { cwd: ROOT })
  return await Promise.all(paths.toSorted().map(async (path) => ({ path, text: await readDocument(path) })))
}

/** The text of a document, by its path from the root. */
export function readDocument(path: string): Promise<string> {
  return readFile(join(ROOT, path), 'utf8')
}

/** The fenced blocks of a language in a document, in order. A block in a list is indented, and loses that. */
export function blocks(text: string, language: string): string[] {
  const fences = new RegExp(`^( *)\`\`\`${language}\\n(.*?)^\\1\`\`\`$`, 'gms')
  return [...text.matchAll(fences)].map(([, indent = '', body = '']) =>
    body.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  )
}

/** The text below a second-level heading, with its subsections. */
export function sectionOf(text: string, title: string): string {
  const [, rest = assert.fail(`The document has no section "${title}".`)] = text.split(`\n## ${title}\n`)
  return rest.split('\n## ')[0]
}

/** The manual's smallest config with a registry, as YAML. */
export async function localRegistry(): Promise<string> {
  return blocks(sectionOf(await readDocument('docs/guides/function.md'), 'The registry'), 'yaml')[0]
}

/** A YAML block as the program gets it. */
export interface Example {
  readonly path: string
  readonly raw: Readonly<Record<string, unknown>>
}

/** The configs of rollcall in a document. YAML for another program has none of these keys. */
export function configsIn({ path, text }: Document): Example[] {
  return blocks(text, 'yaml')
    .map((body) => ({ path, raw: parseYaml(body.replace(PLACEHOLDER, 'a1'.repeat(32)), path) as Example['raw'] }))
    .filter(({ raw }) => ['topologies', 'distribution', 'agent', 'auth', 'log'].some((key) => Object.hasOwn(raw, key)))
}

/** The headings of a document, as links refer to them. */
export function headingsOf(text: string): string[] {
  const headings = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => heading.toLowerCase())
  return headings.map((heading) => heading.replaceAll(/[^\w\s-]/g, '').replaceAll(' ', '-'))
}
