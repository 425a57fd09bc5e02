// No printed command is a plain `npx rollcall`. Where rollcall is not installed, as in a fresh clone, npx would run
// whatever the public registry has under that name, with the user's token in its environment.
import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { shellWord } from './shell-word.ts'

/** The command in a project that has rollcall as a dependency. */
export const INSTALLED_COMMAND = 'node_modules/.bin/rollcall'

/** How the user can run this rollcall again, from the current directory. */
export function ownCommand(): string {
  const { npm_command: command, npm_config_package: given } = process.env
  if (command === 'exec' && given) return `npx --package ${shellWord(given)} rollcall`
  // pnpm starts the script at its real path, which is deeper in node_modules.
  const [project] = /^.*?(?=node_modules\/)/.exec(relative('', process.argv[1] ?? '')) ?? []
  const installed = `${project}${INSTALLED_COMMAND}`
  return project !== undefined && existsSync(installed) ? shellWord(installed) : 'rollcall'
}
