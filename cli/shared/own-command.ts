import { shellWord } from './shell-word.ts'

/**
 * How the user can run this rollcall again. Under npx it is not in their PATH, and where it is not installed either,
 * a plain `npx rollcall` would download whatever is published under that name.
 */
export function ownCommand(): string {
  const { npm_command: command, npm_config_package: given } = process.env
  if (command !== 'exec') return 'rollcall'
  return given ? `npx --package ${shellWord(given)} rollcall` : 'npx rollcall'
}
