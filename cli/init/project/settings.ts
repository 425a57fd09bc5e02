// The settings of the distribution can stand in vm.args, a script, a Dockerfile or fly.toml. This turns each of these
// into the same plain text, `NAME=value` and `-flag value`, which release.ts searches.
import { bareElixir } from './application.ts'
import { FLY_FILE } from './fly-app.ts'
import type { ProjectFile, ProjectFiles } from './project-files.ts'

/** A node name in the project. */
export interface WrittenName {
  readonly file: string
  /** The value of RELEASE_NODE, `-name` or `-sname`, with its variables as they are written. */
  readonly node: string
}

const FOR_DEVELOPMENT = /(^|[/._-])(dev|test|local|shell)[/._-]/
const SHELL_COMMENT = /(^|[ \t])#.*/gm
// The client's naming script: embedded with EEx, sourced or pasted. Its conditions and its IPv6 flag depend on the
// machine, and say nothing about the project.
const NAMING_SCRIPT =
  /^ ?<%=.*\bnode-name\.sh\b.*|(?<=^| )\. \S*\bnode-name\.sh\b|node_addresses\(\) [^]{0,5000}?export RELEASE_NODE RELEASE_DISTRIBUTION/m
// In a script, other programs have such flags too: `find -name`, `docker run --name`.
const STARTS_NODE = /\b(erl|iex|elixir|rebar3|ERL_[AZ]?FLAGS|ELIXIR_ERL_OPTIONS|S mix)\b/
// A value ends at a space, unless that is inside a shell expansion or a template.
const VALUE = /^(?:\$\((?:[^()]|\([^()]*\))*\)|\$\{[^}]*\}|<%.*?%>|`[^`]*`|[^ ;])*/
const MAX_VALUE_LENGTH = 300

/** The production files that configure a release, as plain text. Of a Dockerfile, only what applies at run time. */
export function readSettings(files: ProjectFiles): ProjectFile[] {
  const templates = ['rel/', ...files.names('rel').map((name) => `rel/${name}/`)]
  const scripts = [
    ...files.find('rel/overlays/bin/', /^server$/),
    ...templates.flatMap((directory) => files.find(directory, /^(env\.sh|vm\.args)(\.eex)?$/)),
    ...files.find('config/', /(\.config|vm\.args)(\.src)?$/),
    ...files.find('', /^(rebar\.config|gleam\.toml)$/),
  ]
  const fly = files
    .find('', FLY_FILE)
    .map(plainSettings)
    .map(({ file, text }) => ({ file, text: text.replaceAll(/ ?= ?/g, '=') }))
  const mix = files.find('', /^mix\.exs$/).map(({ file, text }) => ({ file, text: bareElixir(text) }))
  const all = [...readDockerfiles(files).map(imageSettings), ...fly, ...scripts.map(plainSettings), ...mix]
  return all.filter(({ file }) => !FOR_DEVELOPMENT.test(file))
}

/** The project's Dockerfiles for production, as plain text. */
export function readDockerfiles(files: ProjectFiles): ProjectFile[] {
  return files.find('', /^(Docker|Container)file([.-](prod|production|release))?$/).map(plainSettings)
}

/** Removes comments, quotes and extra spaces, and joins continued lines. The naming script becomes the name it sets. */
export function plainSettings({ file, text }: ProjectFile): ProjectFile {
  const plain = text
    .replaceAll('\r\n', '\n')
    .replaceAll(/\.config(\.src)?$/.test(file) ? /%.*/g : SHELL_COMMENT, '')
    .replaceAll('\\\n', ' ')
    .replaceAll(/["'\\]/g, '')
    .replaceAll(/[ \t]+/g, ' ')
  const basename = /\bnode_basename=([\w-]+(?=\s))/.exec(plain)?.[1] ?? '$node_basename'
  const own = plain.includes('node_basename=') ? basename : '$RELEASE_NAME'
  return { file, text: plain.replace(NAMING_SCRIPT, () => `RELEASE_NODE=${own}@$node_address`) }
}

/** What a Dockerfile sets for the running container. Its `RUN` lines belong to the build. */
function imageSettings({ file, text }: ProjectFile): ProjectFile {
  const lines = text.split('\n').flatMap((line) => {
    const [, instruction, rest = ''] = /^ ?(ENV|CMD|ENTRYPOINT) (.*)/i.exec(line) ?? []
    if (instruction === undefined) return []
    // `ENV NAME value` is the older form of `ENV NAME=value`, and a command can be a JSON list.
    if (instruction.toUpperCase() === 'ENV') return rest.replace(/^(\w+) /, '$1=')
    return rest.startsWith('[') ? rest.replaceAll(/[[\], ]+/g, ' ') : rest
  })
  return { file, text: lines.join('\n') }
}

/** All node names that a file sets, whatever conditions are around them. */
export function nodeNamesIn({ file, text }: ProjectFile): WrittenName[] {
  // sys.config and mix.exs can hold any string.
  if (/\.config(\.src)?$|\.exs$/.test(file)) return []
  return text.split('\n').flatMap((line) => {
    const mayHaveFlag = file.includes('vm.args') || STARTS_NODE.test(line)
    const found = /\bRELEASE_NODE=/.exec(line) ?? (mayHaveFlag ? /(?:^|[ =])--?s?name /.exec(line) : null)
    if (found === null) return []
    const start = found.index + found[0].length
    const [value = ''] = VALUE.exec(line.slice(start, start + MAX_VALUE_LENGTH)) ?? []
    // Without the @ of `<%= @release.name %>`, the first @ in a node name is the one before its host.
    const node = value.replaceAll('@release.', 'release.').replace(/^\$\{RELEASE_NODE:?[-=](.*)\}$/, '$1')
    return node === '' ? [] : { file, node }
  })
}
