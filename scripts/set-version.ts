// npm run set-version -- 1.2.3
// Sets the version of the package, the Erlang client and the images.
import { readFileSync, writeFileSync } from 'node:fs'

const CLIENT = 'clients/erlang/rollcall'
const MANIFEST = /(?<="name": "rollcall",\s+"version": ")[^"]+/g
const IMAGE_TAG = /(?<=rollcall:)\d[\w.-]+/g
const PLACES: Readonly<Record<string, RegExp>> = {
  'package.json': MANIFEST,
  'package-lock.json': MANIFEST,
  'runtime/version.ts': /(?<=VERSION = ')[^']+/g,
  [`${CLIENT}/mix.exs`]: /(?<=version: ")[^"]+/g,
  [`${CLIENT}/gleam.toml`]: /(?<=version = ")[^"]+/g,
  [`${CLIENT}/src/rollcall.app.src`]: /(?<=vsn, ")[^"]+/g,
  [`${CLIENT}/src/rollcall_health.erl`]: /(?<=define\(VERSION, ")[^"]+/g,
  'infra/kubernetes/deployment.yaml': IMAGE_TAG,
  'infra/kubernetes/controller/statefulset.yaml': IMAGE_TAG,
  'examples/ecs.md': IMAGE_TAG,
}
// A semantic version without build metadata, which an image tag cannot have.
const VERSION = /^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-[a-z\d-]+(\.[a-z\d-]+)*)?$/i

function fail(message: string): never {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}

const given = process.argv.slice(2).join(' ')
const version = given.replace(/^v/, '')
if (!VERSION.test(version)) fail(`"${given}" is not a version. Run npm run set-version -- 1.2.3, or 1.2.3-rc.1.`)

// All files are read first, so that a failure changes none.
const changes = Object.entries(PLACES).map(([file, pattern]) => {
  const text = readFileSync(file, 'utf8')
  if (text.match(pattern) === null) fail(`Found no version in ${file}. Update the list in scripts/set-version.ts.`)
  return { file, text: text.replaceAll(pattern, version) }
})
for (const { file, text } of changes) writeFileSync(file, text)
process.stdout.write(`Set the version to ${version} in ${changes.length} files. Give it a heading in CHANGELOG.md.\n`)
