/** The parts of a JSON Schema that {@link schemaLines} reads. */
export interface Schema {
  readonly $ref?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly additionalProperties?: Schema | boolean
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
  readonly allOf?: readonly Schema[]
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly default?: unknown
}

/** What the lines are for. */
export interface SchemaUse {
  /** The document that `$ref` refers to. */
  readonly document: unknown
  /**
   * `given`: who writes the data may leave out what is marked with `?`. `responded`: who reads it finds everything that is marked with `!`.
   */
  readonly use: 'given' | 'answered'
}

/**
 * Writes a JSON Schema as lines: its fields, the words that they take, and their defaults. If a line is gone, data of the time before is no
 * longer accepted, or a reader misses something.
 */
export function schemaLines(schema: Schema, path: string, options: SchemaUse): string[] {
  const { document, use } = options
  const referred = schema.$ref === undefined ? {} : referredTo(schema.$ref, document)
  const { properties = {}, required = [], additionalProperties, items, ...rest } = { ...referred, ...schema }
  const inside = (each: Schema, where: string) => schemaLines(each, where, options)
  const fields = Object.entries(properties).flatMap(([name, field]) => {
    const isRequired = required.includes(name)
    const mark = use === 'given' ? !isRequired && '?' : isRequired && '!'
    return [`${path}.${name}`, ...(mark ? [`${path}.${name}${mark}`] : []), ...inside(field, `${path}.${name}`)]
  })
  const words = [...(rest.enum ?? []), ...(rest.const === undefined ? [] : [rest.const])]
  const isSimple = rest.default !== undefined && typeof rest.default !== 'object'
  return [
    ...fields,
    ...words.map((word) => `${path}: ${JSON.stringify(word)}`),
    ...(isSimple ? [`${path} = ${JSON.stringify(rest.default)}`] : []),
    ...[...(rest.anyOf ?? []), ...(rest.allOf ?? [])].flatMap((each) => inside(each, path)),
    ...(typeof additionalProperties === 'object' ? inside(additionalProperties, `${path}.*`) : []),
    ...(items === undefined ? [] : inside(items, `${path}[]`)),
  ]
}

/** Follows a reference inside a document, like `#/components/schemas/Plan`. */
export function referredTo<Found = Schema>(reference: string, document: unknown): Found {
  const keys = reference.split('/').slice(1)
  return keys.reduce((at, key) => (at as Record<string, unknown>)[key], document) as Found
}
