// Reads what an Elixir, Erlang or Gleam project says about its cluster. No code is run, and only literal values are understood. So the rule of this directory is
// to report: whatever is seen and not understood stays in the result as undefined, and `init` tells the user about it.
import { listNames } from '../../../core/common/excerpt.ts'
import { type Application, readApplication, rootsOf } from './application.ts'
import { type Clustering, type LibraryOf, libclusterIn, dnsClusterQueries, dnsClusterUses } from './clustering.ts'
import { elixirCode } from './elixir-code.ts'
import { limited, readEach, type ProjectFile, type ProjectFiles } from './project-files.ts'
import { findDockerfiles, plainSettings } from './settings.ts'

/** What the code in a directory says about its nodes. */
export interface BeamProject extends Application {
  /** All clustering setups that were found, with the production config first. */
  readonly clusterings: readonly Clustering[]
  /** The settings in the release's own files, such as vm.args. `readRelease` combines them with those of a platform. */
  readonly settings: readonly ProjectFile[]
  /** Its Elixir configs for production, without comments. */
  readonly configs: readonly ProjectFile[]
  readonly dockerfiles: readonly ProjectFile[]
  /** What its code does that the generated config does not cover. */
  readonly warnings: readonly string[]
}

// A later config overrides an earlier one, so the last one to be loaded comes first.
const CONFIGS = ['runtime.exs', 'releases.exs', 'prod.exs', 'config.exs']
// Deep enough for any module name.
const MAX_LIB_DEPTH = 8
const RELEASE_FILE = /^(env\.sh|vm\.args)(\.eex)?$/
const ERLANG_CONFIG = /(\.config|vm\.args)(\.src)?$/
const FOR_DEVELOPMENT = /(^|[/._-])(dev|test|local|shell)[/._-]/
const OWN_START = /\b(Node\.(start|set_cookie)|net_kernel[.:]start|erlang[.:]set_cookie)\b/
const RELEVANT = /cluster|topolog/i
const LIBRARY = /(?:\{\s*:?|^\s*"?)(libcluster\w*|dns_cluster|peerage|gen_cluster|nessie_cluster|barnacle)\b/g

/** Reads mix.exs, the config, the code in `lib` and the files of the release, also in the applications of an umbrella. */
export async function readProject(files: ProjectFiles, libraryOf: LibraryOf): Promise<BeamProject> {
  const app = readApplication(files)
  const roots = rootsOf(files, app.directory)
  const find = (directory: string, name: RegExp, depth = 0): ProjectFile[] =>
    roots.flatMap((root) => files.find(root + directory, name, { depth }))
  const configs = find('config/', /\.exs$/, 1).toSorted((one, other) => loadOrderOf(one) - loadOrderOf(other))
  const modules = find('lib/', /\.ex$/, MAX_LIB_DEPTH)
  const relevant = [...configs, ...modules].filter(({ text }) => RELEVANT.test(text))
  const sources = await readEach(files, relevant, elixirCode)
  const inCode = withoutRepeats([
    ...(await readEach(files, sources, (source) => libclusterIn(source, libraryOf))),
    ...dnsClusterQueries(await readEach(files, sources, dnsClusterUses)),
  ])
  const mix = await readEach(files, find('', /^mix\.exs$/), elixirCode)
  const manifests = [
    ...mix.map(({ file, code }) => ({ file, text: code })),
    ...find('', /^(rebar\.config|gleam\.toml)$/),
  ]
  const declared = withoutRepeats([...inCode, ...(await readEach(files, manifests, dependenciesIn))])
  const forProduction = (all: readonly ProjectFile[]): ProjectFile[] =>
    all.filter(({ file }) => !FOR_DEVELOPMENT.test(file)).map(plainSettings)
  const releaseFiles = [
    ...find('rel/overlays/bin/', /^server$/),
    ...find('rel/', RELEASE_FILE, 1),
    ...find('config/', ERLANG_CONFIG, 1),
    ...mix.map(({ file, bare }) => ({ file, text: /\bcookie: /.exec(bare)?.[0] ?? '' })),
  ]
  const lockedIn = (lock: ProjectFile) => withoutRepeats(dependenciesIn(lock))
  return {
    ...app,
    // A dependency can do the clustering. A lock file also keeps what the project has dropped, so it is the last resort.
    clusterings: declared.length > 0 ? declared : await readEach(files, find('', /^mix\.lock$/), lockedIn),
    settings: forProduction(releaseFiles),
    configs: forProduction(configs),
    dockerfiles: findDockerfiles(files, app.directory),
    warnings: codeWarnings([...modules, ...find('src/', /\.erl$/, MAX_LIB_DEPTH)], manifests),
  }
}

function codeWarnings(modules: readonly ProjectFile[], manifests: readonly ProjectFile[]): string[] {
  const starting = modules.filter(({ text }) => OWN_START.test(text)).map(({ file }) => file)
  const isJavaScript = manifests.some(({ text }) => /^target *= *["']javascript/m.test(text))
  return [
    ...(starting.length === 0
      ? []
      : [
          `${listNames(starting)} can start the distribution or set the cookie. rollcall needs the cookie that it sets, and such a node cannot join at boot.`,
        ]),
    ...(isJavaScript ? ['gleam.toml targets JavaScript, which has no Erlang nodes: docs/guides/javascript.md.'] : []),
  ]
}

function loadOrderOf({ file }: ProjectFile): number {
  const index = CONFIGS.findIndex((name) => file.endsWith(`/${name}`))
  return index === -1 ? CONFIGS.length : index
}

function dependenciesIn({ file, text }: ProjectFile): Clustering[] {
  const mentions = text
    .split('\n')
    .flatMap((content, index) =>
      Array.from(content.matchAll(LIBRARY), ([, library = '']) => ({ library, content, line: index + 1 })),
    )
  return limited(mentions).map(({ library, content, line }) => ({
    file,
    line,
    isDevelopment: /\bonly: \[?:(dev|test)(, :(dev|test))?\]?[,}](?! :prod)/.test(content),
    library,
    strategy: undefined,
    options: undefined,
    evidence: 'dependency',
  }))
}

/** Drops a module or a dependency if an earlier entry, or any config, already names it. */
function withoutRepeats(all: readonly Clustering[]): Clustering[] {
  const [strategies, libraries] = [new Set<string | undefined>(), new Set<string>()]
  function note({ strategy, library }: Clustering): void {
    strategies.add(strategy)
    // The packages with further strategies depend on libcluster.
    libraries.add(library).add(library.replace(/^libcluster.*/, 'libcluster'))
  }
  for (const each of all) if (each.evidence === 'config') note(each)
  return all.filter((each) => {
    const isNamed = each.evidence === 'module' ? strategies.has(each.strategy) : libraries.has(each.library)
    note(each)
    return each.evidence === 'config' || !isNamed
  })
}
