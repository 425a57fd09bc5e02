// A built-in source is declared in one file of this directory: the schema of its options, a function that returns its description, and its pure
// parser. rancher.ts is a short example. The description is returned by a function, so that a bundler drops it from every program that only
// parses a config.
import type { JsonSchema } from '../schema/editor-rules.ts'

/**
 * What `rollcall schema`, the generated reference and the tests of all sources know about one source. An option is named by its path inside the
 * source, like `token.url`. The options that many sources share, such as `name` and `timeout`, are described in cli/config/schema-texts.ts.
 */
export interface SourceDescription {
  /** What the source lists, and optionally a sentence that starts with `Replaces`. */
  readonly summary: string
  /** Valid options, as a line of YAML. The reference shows them, and the tests and the fuzzer start from them. */
  readonly example: string
  /** The description of each option. In the reference, a sentence that starts with `Default:` or `A duration` moves to another column. */
  readonly options: Readonly<Record<string, string>>
  /** The options that most users set, besides the required ones. The reference lists all others as advanced. @default none */
  readonly common?: readonly string[]
  /** The options that hold a secret. Redaction goes by an option's name (core/schema/redact.ts), and a test checks that it finds exactly these. */
  readonly secrets: readonly string[]
  /** The other string options, whose values messages may show. A test fails for a string option that is in neither list. */
  readonly shown: readonly string[]
  /** The `refine` checks that span several options, repeated as JSON Schema for editors. @default none */
  readonly rule?: JsonSchema
  /** The `refine` checks of single options, likewise. @default none */
  readonly optionRules?: Readonly<Record<string, JsonSchema>>
}
