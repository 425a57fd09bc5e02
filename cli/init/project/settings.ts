// The settings of the distribution can stand in vm.args, a script, a Dockerfile or the environment that a platform defines. This turns each of
// these into the same plain text, `NAME=value` and `-flag value`, which release.ts searches.
import { posix } from 'node:path'
import type { ProjectFile, ProjectFiles } from './project-files.ts'

/** Environment variables by name. A value is undefined if it comes from elsewhere, such as a secret. */
export type Variables = Readonly<Record<string, string | undefined>>

const DOCKERFILE = /^(Docker|Container)file([.-](prod|production|release))?$/
const SCRIPT_SEARCH = { depth: 2, skip: ['node_modules', 'deps', '_build'] }
// An image starts one script, or two.
const MAX_SCRIPTS = 10
const SHELL_COMMENT = /(^|[ \t])#.*/gm
// The client's naming script: embedded with EEx, sourced or pasted. Its conditions and its IPv6 flag depend on the
// machine, and say nothing about the project.
const NAMING_SCRIPT =
  /^ ?<%=.*\bnode-name\.sh\b.*|(?<=^| )\. \S*\bnode-name\.sh\b|node_addresses\(\) [^]{0,5000}?export RELEASE_NODE RELEASE_DISTRIBUTION/m

/** A script or an arguments file as plain text. The naming script becomes the two defaults that it sets. */
export function plainSettings({ file, text }: ProjectFile): ProjectFile {
  const plain = plainText(text, /\.config(\.src)?$/.test(file) ? /%.*/g : SHELL_COMMENT)
  const basename = /\bnode_basename=([\w-]+)/.exec(plain)?.[1] ?? '<%= release.name %>'
  const defaults = `RELEASE_DISTRIBUTION=\${RELEASE_DISTRIBUTION:-name} RELEASE_NODE=\${RELEASE_NODE:-${basename}@$node_ip}`
  return { file, text: plain.replace(NAMING_SCRIPT, () => defaults) }
}

/** Removes comments, quotes and extra spaces, and joins continued lines. */
function plainText(text: string, comment: RegExp): string {
  return text
    .replaceAll(comment, '')
    .replaceAll('\\\n', ' ')
    .replaceAll(/["'\\]/g, '')
    .replaceAll(/[ \t]+/g, ' ')
}

/** The variables and commands that a platform gives to a container. `file` says where they are defined. */
export function containerSettings(file: string, variables: Variables, commands: readonly string[] = []): ProjectFile {
  const assignments = Object.entries(variables).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${value.replaceAll('\n', ' ')}`,
  )
  return plainSettings({ file, text: [...assignments, ...commands].join('\n') })
}

/** The project's Dockerfiles for production. */
export function findDockerfiles(files: ProjectFiles, appDirectory: string): ProjectFile[] {
  return [...new Set(['', appDirectory])].flatMap((directory) => files.find(directory, DOCKERFILE))
}

/** What a Dockerfile sets for the running container. Its `RUN` lines belong to the build. */
export function imageSettings(dockerfile: ProjectFile): ProjectFile {
  const lines = plainSettings(dockerfile)
    .text.split('\n')
    .flatMap((line) => {
      const [, instruction, rest = ''] = /^ ?(ENV|CMD|ENTRYPOINT) (.*)/i.exec(line) ?? []
      if (instruction === undefined) return []
      // `ENV NAME value` is the older form of `ENV NAME=value`, and a command can be a JSON list.
      if (instruction.toUpperCase() === 'ENV') return rest.replace(/^(\w+) /, '$1=')
      return rest.startsWith('[') ? rest.replaceAll(/[[\], ]+/g, ' ') : rest
    })
  return { file: dockerfile.file, text: lines.join('\n') }
}

/** Whether a Dockerfile builds a Mix release, and copies neither rel/ nor a directory that could contain it. */
export function buildsWithoutRel(dockerfile: ProjectFile): boolean {
  const { text } = plainSettings(dockerfile)
  const sources = text
    .split('\n')
    .filter((line) => /^ ?(COPY|ADD) /i.test(line) && !line.includes(' --from='))
    .flatMap((line) =>
      line
        .trim()
        .split(/[ ,[\]]+/)
        .slice(1, -1),
    )
  const names = sources.map((path) => posix.basename(path))
  return /\bmix release\b/.test(text) && names.includes('mix.exs') && !names.some((name) => /^(rel|\.|\*)$/.test(name))
}

/** Whether a Dockerfile names an OTP release before 25. If it names none, Elixir before 1.14 counts, whose images have such a release. */
export function hasOldOtp(dockerfile: ProjectFile): boolean {
  const { text } = plainSettings(dockerfile)
  const versions = (pattern: RegExp): number[] => Array.from(text.matchAll(pattern), ([, number]) => Number(number))
  const otp = versions(/\b(?:erlang|otp)(?:_version)?[-:= ](?:1:)?(\d\d)\b/gi)
  if (otp.length > 0) return otp.some((release) => release < 25)
  return versions(/\b(?:elixir|elixir-phoenix)(?:_version)?[-:= ]v?1\.(\d+)/gi).some((minor) => minor < 14)
}

/** The project's shell scripts that these settings name, such as an entrypoint. */
export function scriptSettings(files: ProjectFiles, settings: readonly ProjectFile[]): ProjectFile[] {
  const words = settings.flatMap(({ text }) => text.split(/[^\w.-]+/))
  const names = [...new Set(words.filter((word) => word.endsWith('.sh')))].slice(0, MAX_SCRIPTS)
  if (names.length === 0) return []
  const wanted = new RegExp(`^(${names.join('|').replaceAll('.', '\\.')})$`)
  return (
    files
      .find('', wanted, SCRIPT_SEARCH)
      .map(plainSettings)
      // A remote shell has a name and flags of its own.
      .map(({ file, text }) => ({
        file,
        text: text
          .split('\n')
          .filter((line) => !line.includes('-remsh '))
          .join('\n'),
      }))
  )
}
