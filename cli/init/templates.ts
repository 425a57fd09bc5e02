import { readdirSync, readFileSync } from 'node:fs'

// The modules of the repository that these files import, and their names in the installed package.
const ENTRIES: Readonly<Record<string, string>> = {
  'cli/deploy/index.ts': 'rollcall/deploy',
  'agent/lambda.ts': 'rollcall/agent/lambda',
  'core/index.ts': 'rollcall/core',
  'functions/lambda-host.ts': 'rollcall/functions/lambda',
}
const ROOT = new URL('../../', import.meta.url)
const CLIENT = 'clients/erlang/rollcall'
const CLIENT_README = 'clients/erlang/README.md'

function read(path: string): string {
  return readFileSync(new URL(path, ROOT), 'utf8')
}

/** The text of each file in a directory, by its name. */
function readAll(directory: string): Record<string, string> {
  return Object.fromEntries(readdirSync(new URL(directory, ROOT)).map((name) => [name, read(directory + name)]))
}

function withEntries(path: string): string {
  return read(path).replaceAll(/(?<=')\.\.\/\.\.\/([^']+)/g, (_whole, module: string) => {
    const entry = ENTRIES[module]
    if (entry === undefined) throw new Error(`${path} imports ${module}, which is not an entry of the package.`)
    return entry
  })
}

const { devDependencies, peerDependencies } = JSON.parse(read('package.json'))
const bundled = [...Object.keys(peerDependencies), 'esbuild'].map((name) => [name, devDependencies[name]])

/** The CDK app with `app` as its app.ts, and every file that it imports or bundles. */
function stackFrom(app: string): Record<string, string> {
  const files: Record<string, string> = {}
  const names = new Set([app])
  for (const name of names) {
    const text = withEntries(`infra/aws/${name}`)
    files[name === app ? 'app.ts' : name] = text
    for (const [, used = ''] of text.matchAll(/'(?:\.\/)?([\w-]+\.ts)'/g)) names.add(used)
  }
  return files
}

/** The Erlang client as a package for Mix, rebar3 and Gleam. */
function clientFiles(): Record<string, string> {
  const sources = readdirSync(new URL(`${CLIENT}/src/`, ROOT)).filter((name) => /\.(erl|app\.src)$/.test(name))
  const others = ['.gitattributes', 'LICENSE', 'mix.exs', 'rebar.config', 'gleam.toml', 'priv/node-name.sh']
  const paths = [...others, ...sources.map((name) => `src/${name}`)]
  return Object.fromEntries(paths.map((path) => [path, read(`${CLIENT}/${path}`)]))
}

/** The module that makes the client a child of a Gleam supervisor. */
function gleamModule(): string {
  const [, module] = /^```gleam\n(import envoy\n.*?)^```/ms.exec(read(CLIENT_README)) ?? []
  if (module === undefined) throw new Error(`${CLIENT_README} has no Gleam module that begins with "import envoy".`)
  return module
}

/** The repository's deployment files, adapted to import the installed package. The build replaces this module with the contents: see `scripts/bundling.ts`. */
export const TEMPLATES = {
  wrangler: read('wrangler.toml'),
  workerCode: readAll('infra/cloudflare/'),
  manifests: readAll('infra/kubernetes/controller/'),
  compose: read('infra/docker/controller-compose.yaml'),
  cdk: JSON.parse(read('infra/aws/cdk.json')) as { context: object },
  functionStack: stackFrom('function-app.ts'),
  scheduledStack: stackFrom('app.ts'),
  client: clientFiles(),
  gleamModule: gleamModule(),
  stackPackages: {
    ...Object.fromEntries(bundled),
    ...JSON.parse(read('infra/aws/package.json')).devDependencies,
  } as Record<string, string>,
}
