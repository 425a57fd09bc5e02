import { existsSync } from 'node:fs'

// The first one that exists is read. JSON is a subset of YAML, so all of them use the same parser.
const FILES = ['rollcall.yaml', 'rollcall.yml', 'rollcall.json'] as const
// The config of the units in infra/systemd/.
const SYSTEM_FILE = '/etc/rollcall/rollcall.yaml'

/** The config file in the current directory, or the default name if there is none. */
export function findLocalConfig(): string {
  return FILES.find((file) => existsSync(file)) ?? FILES[0]
}

/** As {@link findLocalConfig}, with the system's config file as the last choice. */
export function findConfig(): string {
  return [...FILES, SYSTEM_FILE].find((file) => existsSync(file)) ?? FILES[0]
}
