import { readdirSync, readFileSync } from 'node:fs'

// The modules of the repository that these files import, and their names in the installed package.
const ENTRIES: Readonly<Record<string, string>> = {
  'cli/deploy/index.ts': 'rollcall/deploy',
  'agent/lambda.ts': 'rollcall/agent/lambda',
  'core/index.ts': 'rollcall/core',
  'functions/lambda-host.ts': 'rollcall/functions/lambda',
}
const ROOT = new URL('../../', import.meta.url)

function read(path: string): string {
  return readFileSync(new URL(path, ROOT), 'utf8')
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
// Only tests use template.ts.
const stack = readdirSync(new URL('infra/aws/', ROOT)).filter((name) => name.endsWith('.ts') && name !== 'template.ts')

/** The repository's deployment files, adapted to import the installed package. The build replaces this module with the contents: see `scripts/bundling.ts`. */
export const TEMPLATES = {
  wrangler: read('wrangler.toml'),
  cdk: JSON.parse(read('infra/aws/cdk.json')) as { context: object },
  stack: Object.fromEntries(stack.map((name) => [name, withEntries(`infra/aws/${name}`)])),
  stackPackages: {
    ...Object.fromEntries(bundled),
    ...JSON.parse(read('infra/aws/package.json')).devDependencies,
  } as Record<string, string>,
}
