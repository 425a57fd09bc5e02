import { existsSync } from 'node:fs'

// The first one that exists is read. YAML contains JSON, so all of them are parsed alike.
const FILES = ['rollcall.yaml', 'rollcall.yml', 'rollcall.json'] as const

/** The config file in the current folder. If there is none, the name that it should have. */
export function findConfig(): string {
  return FILES.find((file) => existsSync(file)) ?? FILES[0]
}
