import { existsSync } from 'node:fs'

// The first one that exists is read. JSON is a subset of YAML, so all of them use the same parser.
const FILES = ['rollcall.yaml', 'rollcall.yml', 'rollcall.json'] as const

/** The config file in the current directory, or the default name if there is none. */
export function findConfig(): string {
  return FILES.find((file) => existsSync(file)) ?? FILES[0]
}
