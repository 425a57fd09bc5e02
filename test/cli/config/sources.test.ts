import assert from 'node:assert/strict'
import { describe, it, test } from 'node:test'
import { SOURCES } from '../../../cli/config/sources.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { isSecretOption } from '../../../core/schema/redact.ts'
import { exampleOf } from '../../support/source-examples.ts'
import { textOptions } from '../text-options.ts'

type Path = readonly (string | number)[]

const paths = textOptions()

/** The option that contains `path` in the description of its source. Undefined for an option that sources share, and outside of sources. */
function describedOption([, , list, , kind = '', ...inside]: Path): string | undefined {
  if (list !== 'sources') return undefined
  const name = inside.filter((key) => typeof key === 'string').join('.')
  const options = Object.keys(SOURCES[kind]?.options ?? {})
  return options.findLast((option) => `${name}.`.startsWith(`${option}.`))
}

for (const [kind, { options, common = [], secrets, shown }] of Object.entries(SOURCES)) {
  describe(`the description of the ${kind} source`, () => {
    it('has a valid example', () => {
      parseConfig({ topologies: { web: { sources: [{ [kind]: exampleOf(kind) }] } } }, { file: 'example', env: {} })
    })

    it('lists as secrets the options that are redacted, and every other string option as shown', () => {
      const own = paths.filter((path) => path[4] === kind)
      const optionsAt = (some: Path[]) => new Set(some.flatMap((path) => describedOption(path) ?? []))
      assert.deepEqual(optionsAt(own.filter((path) => isSecretOption(path))), new Set(secrets))
      assert.deepEqual(optionsAt(own.filter((path) => !isSecretOption(path))), new Set(shown))
    })

    it('marks only its own options as common', () => {
      assert.deepEqual(
        common.filter((option) => !Object.hasOwn(options, option)),
        [],
      )
    })
  })
}

/**
 * The string options that are not secret, except those that a source describes itself. A new string option must be
 * listed here, or have a name that marks it as a secret (core/schema/redact.ts).
 */
const SHOWN =
  `$schema allow any basename boot ca caFile cert confirm connect control cookieFile cors dialTimeout disconnect drain endpoint grace halfLife host
  hosts interval key list listen maxWait name node nodes port region sha256 sources stale state timeout to topologies until`.split(
    /\s+/,
  )

test('every other string option is either a secret by its name, or listed in SHOWN', () => {
  const free = paths.filter((path) => !isSecretOption(path) && describedOption(path) === undefined)
  assert.deepEqual(new Set(free.map((path) => path.findLast((key) => typeof key === 'string'))), new Set(SHOWN))
})
