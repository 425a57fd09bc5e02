import { readdirSync, readFileSync } from 'node:fs'

const DIRECTORY = new URL('../../infra/kubernetes/controller/', import.meta.url)

/** The text of each file in infra/kubernetes/controller, by its name. The build replaces this module with the contents: see `scripts/bundling.ts`. */
export const MANIFESTS: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(DIRECTORY).map((name) => [name, readFileSync(new URL(name, DIRECTORY), 'utf8')]),
)
