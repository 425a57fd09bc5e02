// Prints the package's software bill of materials (SBOM) as CycloneDX. npm lists the whole tree, so this script removes the devDependencies,
// except those that are in the bundle, such as the AWS clients.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

interface Component {
  readonly 'bom-ref': string
  readonly name: string
  readonly version: string
  readonly properties: readonly { readonly name: string }[]
}

const NOT_SHIPPED = ['cdx:npm:package:development', 'cdx:npm:package:extraneous']

const [dist = 'dist'] = process.argv.slice(2)
const notices = new Set(readFileSync(`${dist}/agent/THIRD-PARTY-NOTICES`, 'utf8').split('\n'))
const { name } = JSON.parse(readFileSync('package.json', 'utf8'))
const listed = execFileSync('npm', ['sbom', '--sbom-format', 'cyclonedx'], {
  encoding: 'utf8',
  maxBuffer: 64 * 1024 * 1024,
})
const { metadata, components, dependencies, ...bom } = JSON.parse(listed)

const kept: Component[] = components.filter(
  ({ name, version, properties }: Component) =>
    notices.has(`${name} ${version}`) || !properties.some((property) => NOT_SHIPPED.includes(property.name)),
)
const refs = new Set([metadata.component['bom-ref'], ...kept.map((component) => component['bom-ref'])])
const edges = dependencies.flatMap(({ ref, dependsOn = [] }: { ref: string; dependsOn?: string[] }) =>
  refs.has(ref) ? { ref, dependsOn: dependsOn.filter((other) => refs.has(other)) } : [],
)
// npm uses the name of the checkout's directory. Use the package name instead.
const component = { ...metadata.component, name }
process.stdout.write(
  `${JSON.stringify({ ...bom, metadata: { ...metadata, component }, components: kept, dependencies: edges }, null, 2)}\n`,
)
