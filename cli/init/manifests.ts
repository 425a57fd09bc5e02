import { readdirSync, readFileSync } from 'node:fs'

const FOLDER = new URL('../../infra/kubernetes/controller/', import.meta.url)

/** The text of each file in infra/kubernetes/controller, by its name. The bundle has the texts in the place of this module: see `scripts/bundling.ts`. */
export const MANIFESTS: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(FOLDER).map((name) => [name, readFileSync(new URL(name, FOLDER), 'utf8')]),
)
