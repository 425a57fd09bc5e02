import type { PackageArchive } from './package-archive.ts'
import type { Clustering } from './project/clustering.ts'

/** What `rollcall init` writes, and what it says. */
export interface FirstFiles {
  /** The text of each file, by its path in the current folder. */
  readonly files: Readonly<Record<string, string>>
  /** The tarball of the package, by its path, if the files install it. */
  readonly archives?: Readonly<Record<string, Uint8Array>>
  /** What was found, and what the user has to know. */
  readonly notes: readonly string[]
  /** The next commands. */
  readonly next: readonly string[]
}

/** The same, with the project's way of clustering that the config is made of, if any. */
export interface ProjectFirstFiles extends FirstFiles {
  readonly taken?: Clustering | undefined
}

/** The config in the project itself. */
export const CONFIG = 'rollcall.yaml'
/** The folder for the files of a controller that runs elsewhere. */
export const FOLDER = 'rollcall'

/** The Dockerfile of an image with the `rollcall` command. It installs the tarball that lies beside it. */
export function dockerfileFor({ file }: PackageArchive): string {
  return `FROM node:24-alpine
COPY ${file} /tmp/
RUN npm install --global /tmp/${file}
ENTRYPOINT ["rollcall"]
`
}

/** Adds the tarball to a directory whose files install it. If there is none, says so and how to get it. */
export function withArchive(first: FirstFiles, directory: string, { file, bytes }: PackageArchive): FirstFiles {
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
