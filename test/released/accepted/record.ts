// Records what a release accepts, by running its own code and reading its own types:
//   node test/released/accepted/record.ts VERSION-COMMIT [CHECKOUT]
// CHECKOUT is a directory with that release and its dependencies, by default this one. The release needs its
// `surface/` first. It becomes the newest, and the previous release is reduced to its difference from it.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { groupOptions, keepDifference } from '../difference.ts'
import { appendRelease, listReleases, newReleaseDirectory } from '../release-directory.ts'
import { entriesOf, readTypes } from '../surface/types.ts'
import { NAMES, REGISTRATIONS, VALUES } from './candidates.ts'
import { type Accepted, acceptsName, acceptsOption, acceptsRegistration, loadApi, select } from './probe.ts'

const [release = '', checkout = join(import.meta.dirname, '../../..')] = process.argv.slice(2)
const root = resolve(checkout)
const directory = newReleaseDirectory(release)
const api = await loadApi(root)

// A line has a path, and after it perhaps a mark, a value or a default. Any option may also be a list.
const lines = readFileSync(join(directory, 'surface/config.txt'), 'utf8').match(/^\.[^\s?:]+/gm) ?? []
const paths = [...new Set(lines.flatMap((path) => [path, `${path}[]`, `${path}.*`]))]
// Variables matter for the values that could be taken for a template.
const fromVariables = VALUES.filter((value) => typeof value === 'string' && /[$%<{@]/.test(value))
const options = [false, true].flatMap((isVariable) => {
  const candidates = isVariable ? fromVariables : VALUES
  const acceptedAt = (path: string) => candidates.filter((value) => acceptsOption(api, path, value, isVariable))
  return groupOptions(paths, isVariable, acceptedAt)
})
const accepted: Accepted = {
  names: await select(NAMES, (name) => acceptsName(api, name)),
  registrations: await select(REGISTRATIONS, (body) => acceptsRegistration(api, 'app@10.0.0.1', body)),
  options,
}

const types = readTypes(join(root, 'tsconfig.json'), entriesOf(root))
mkdirSync(join(directory, 'accepted'), { recursive: true })
writeFileSync(join(directory, 'accepted/shapes.txt'), `${types.shapes().join('\n')}\n`)
writeFileSync(join(directory, 'accepted/values.json'), `${JSON.stringify(accepted)}\n`)
types.close()

const previous = listReleases().at(-1)
appendRelease(release)
if (previous !== undefined) keepDifference(join(directory, '..', previous), directory)
