/** What `rollcall init` writes, and what it says. */
export interface FirstFiles {
  /** The text of each file, by its path in the current folder. */
  readonly files: Readonly<Record<string, string>>
  /** What was found, and what the user has to know. */
  readonly notes: readonly string[]
  /** The next commands. */
  readonly next: readonly string[]
}

/** The config in the project itself. */
export const CONFIG = 'rollcall.yaml'
/** The folder for the files of a controller that runs elsewhere. */
export const FOLDER = 'rollcall'

/** The whole image of rollcall. The package on this branch is built, so that no git and no build is needed. */
export const DOCKERFILE = `FROM node:24-alpine
RUN npm install --global https://github.com/rollcall-mesh/rollcall/archive/refs/heads/install.tar.gz
ENTRYPOINT ["rollcall"]
`
