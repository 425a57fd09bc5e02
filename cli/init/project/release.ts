import type { ProjectFile } from './project-files.ts'

/** What the files in `rel/` say about the nodes of a release. */
export interface ReleaseSettings {
  /** The value of RELEASE_NODE, with its shell variables as they are written. */
  readonly node: string | undefined
  /** Settings that the generated config does not cover, each with what to do. */
  readonly warnings: readonly string[]
}

const UNUSUAL: readonly (readonly [RegExp, string])[] = [
  [
    /-start_epmd false|-epmd_module|-erl_epmd_port|ERL_DIST_PORT=/,
    'can start nodes without the usual epmd. If they do not register with epmd, set distribution.beam.port to their port.',
  ],
  [
    /-proto_dist inet6?_tls/,
    'can turn on TLS for the distribution. If it does, set distribution.beam.tls: docs/guides/tls.md.',
  ],
  [
    /RELEASE_COOKIE=|^[ \t]*-setcookie/m,
    'sets the cookie. All nodes need the same one, and rollcall needs that value.',
  ],
]

/** Reads `env.sh.eex` and `vm.args.eex`. It runs nothing, so it cannot tell which branch of a script applies. */
export function readRelease(files: readonly ProjectFile[]): ReleaseSettings {
  const scripts = files.map(({ file, text }) => ({ file, text: text.replaceAll(/^[ \t]*#.*/gm, '') }))
  const nodes = scripts.flatMap(({ text }) => [...text.matchAll(/\bRELEASE_NODE=(.+)/g)])
  return {
    node: nodes.at(-1)?.[1]?.replaceAll(/["']/g, ''),
    warnings: UNUSUAL.flatMap(([pattern, advice]) => {
      const found = scripts.filter(({ text }) => pattern.test(text)).map(({ file }) => file)
      return found.length === 0 ? [] : `${found.join(' or ')} ${advice}`
    }),
  }
}
