// What every generator of `rollcall init` returns, and the pieces that several of them share.
import type { PackageArchive } from './package-archive.ts'
import type { Clustering } from './project/clustering.ts'

/** What `rollcall init` writes, and what it prints. */
export interface InitOutput {
  /** The text of each file, by its path in the current directory. */
  readonly files: Readonly<Record<string, string>>
  /** The tarball of the package, by its path, if the files install it. */
  readonly archives?: Readonly<Record<string, Uint8Array>>
  /** What was found, and what the user has to know. */
  readonly notes: readonly string[]
  /** The next commands. */
  readonly next: readonly string[]
}

/** The same, with the project's clustering setup that the config was translated from, if any. */
export interface ProjectInitOutput extends InitOutput {
  readonly used?: Clustering | undefined
}

/** The config in the project itself. */
export const CONFIG = 'rollcall.yaml'
/** The directory for the files of a controller that runs elsewhere. */
export const DIRECTORY = 'rollcall'

/** The Dockerfile of an image with the `rollcall` command. It installs the tarball in the same directory. */
export function dockerfileFor({ file }: PackageArchive): string {
  return `FROM node:24-alpine
COPY ${file} /tmp/
RUN npm install --global /tmp/${file}
ENTRYPOINT ["rollcall"]
`
}

/** Adds the tarball to a directory whose files install it. If there is none, says so and how to get it. */
export function withArchive(first: InitOutput, directory: string, { file, bytes }: PackageArchive): InitOutput {
  const path = `${directory}/${file}`
  if (bytes !== undefined) return { ...first, archives: { [path]: bytes } }
  return {
    ...first,
    notes: [
      ...first.notes,
      `Cannot write ${path}: this rollcall is a single executable, or a copy of the command without the rest of the npm package.`,
      'Run init from the npm package instead, or build that file with the first command below.',
    ],
    next: [`npm pack --pack-destination ${directory} git+<URL of the rollcall repository>`, ...first.next],
  }
}
