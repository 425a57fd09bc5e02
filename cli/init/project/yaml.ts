// Reads the YAML files of a project, whose shape is unknown.
import { type Document, parseAllDocuments } from 'yaml'
import { type Fields, fieldsOf } from '../../../core/common/json.ts'
import type { ProjectFile, ProjectFiles } from './project-files.ts'

/** A parsed YAML document, and its file. */
export interface YamlDocument {
  readonly file: string
  readonly content: unknown
}

const TEMPLATE = '$template'
const TEMPLATE_LINE = /^[ \t]*\{\{.*\}\}[ \t]*$/gm
// It also matches without its end. Otherwise a line with many {{ would take quadratic time.
const TEMPLATE_VALUE = /\{\{.*?(?:\}\}|$)|\$\{\w+\}/gm

/** The documents of a manifest, with `$template` for each value that Helm or envsubst fills in. */
export function templatedDocumentsIn(manifest: ProjectFile, files: ProjectFiles): YamlDocument[] {
  const plain = manifest.text
    .replaceAll(TEMPLATE_LINE, '')
    .replaceAll(TEMPLATE_VALUE, (found) => (found.endsWith('}') ? TEMPLATE : found))
  return documentsIn(manifest, files, plain)
}

/** The documents of a file, in which each scalar is a string. One that cannot be read is recorded as skipped. */
export function documentsIn({ file, text }: ProjectFile, files: ProjectFiles, plain = text): YamlDocument[] {
  const invalid = plain === text ? 'it is not valid YAML' : 'it is a template that init cannot read'
  // With the failsafe schema, a label such as 1.10 stays a string.
  return parseAllDocuments(plain, { schema: 'failsafe', merge: true, stringKeys: true }).flatMap((document) => {
    const content = document.errors.length === 0 ? contentOf(document) : undefined
    if (content !== undefined) return { file, content }
    files.skip(file, invalid)
    return []
  })
}

/** Undefined if an alias has no anchor, or expands too often. */
function contentOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: 10_000 })
  } catch {
    return undefined
  }
}

/** The value at a path of keys. */
export function at(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((inside, key) => fieldsOf(inside)[key], value)
}

/** The maps in the list at a path of keys. */
export function listAt(value: unknown, ...path: readonly string[]): Fields[] {
  const list = at(value, ...path)
  return Array.isArray(list) ? list.map(fieldsOf) : []
}

/** The strings of a field that can be one string or a list. */
export function stringsOf(value: unknown): string[] {
  return [value].flat().filter((each) => typeof each === 'string')
}
