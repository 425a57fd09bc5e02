// `rollcall completion`: generates shell completion scripts from the declarations in program.ts, so that they cannot go out of date.
import type { Command, Option } from 'commander'

const SCRIPTS = { bash, zsh, fish }

/** What can follow one command on the command line. */
interface CompletedCommand {
  readonly name: string
  readonly description: string
  /** The options of the command, and those that every command has. */
  readonly options: readonly Option[]
  /** The allowed arguments, such as the shell names for `completion`. */
  readonly choices: readonly string[]
}

/** Prints a script that completes the commands and the options of `program` in a shell. */
export async function completion(_options: object, shell: keyof typeof SCRIPTS, program: Command): Promise<number> {
  const shared = program.options.filter(({ long }) => long !== '--version')
  const commands = program.commands.map((command) => ({
    name: command.name(),
    description: command.description(),
    options: [...command.options, ...shared],
    choices: command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
  }))
  process.stdout.write(SCRIPTS[shell](commands, program.options))
  return 0
}

function takesFile({ flags }: Option): boolean {
  return flags.endsWith('<file>')
}

/** The flags of these options as a pattern of a shell's `case`. */
function anyOf(options: readonly Option[]): string {
  return [...new Set(options.map(({ long }) => long))].join('|')
}

function bash(commands: readonly CompletedCommand[], options: readonly Option[]): string {
  const valued = commands.flatMap((command) => command.options).filter(({ required }) => required)
  const chosen = [...new Set(valued.filter(({ argChoices }) => argChoices !== undefined))]
  const flags = (given: readonly Option[]) => [...given.map(({ long }) => long), '--help']
  return `# source <(rollcall completion bash)
_rollcall() {
  local IFS=$' \\t\\n' cur="\${COMP_WORDS[COMP_CWORD]}" prev="\${COMP_WORDS[COMP_CWORD-1]}" command= words= word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$word" in ${commands.map(({ name }) => name).join('|')}) command="$word"; break ;; esac
  done
  case "$prev" in
    ${anyOf(valued.filter(takesFile))})
      IFS=$'\\n'
      compopt -o filenames 2>/dev/null
      COMPREPLY=($(compgen -f -- "$cur"))
      return ;;
${chosen.map((option) => `    ${option.long}) COMPREPLY=($(compgen -W "${option.argChoices?.join(' ')}" -- "$cur")); return ;;`).join('\n')}
    ${anyOf(valued)}) return ;;
  esac
  case "$command" in
${commands.map((command) => `    ${command.name}) words="${[...command.choices, ...flags(command.options)].join(' ')}" ;;`).join('\n')}
    *) words="${[...commands.map(({ name }) => name), ...flags(options)].join(' ')}" ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -F _rollcall rollcall
`
}

function zsh(commands: readonly CompletedCommand[], options: readonly Option[]): string {
  const quote = (text: string) => `'${text.replaceAll("'", "'\\''")}'`
  const plain = (text: string) => text.replace(/[[\]:\\]/g, '\\$&')
  function specOf(option: Option): string {
    const { required, argChoices, long, description } = option
    const values = takesFile(option) ? '_files' : argChoices === undefined ? ' ' : `(${argChoices.join(' ')})`
    return quote(`${long}[${plain(description)}]${required ? `:value:${values}` : ''}`)
  }
  const cases = commands.map(({ name, options: own, choices }) => {
    const argument = choices.length === 0 ? [] : [quote(`1:argument:(${choices.join(' ')})`)]
    return `    ${name}) _arguments ${[...own.map(specOf), ...argument].join(' ')} ;;`
  })
  return `#compdef rollcall
# source <(rollcall completion zsh)
_rollcall() {
  local state line
  local -a commands=(${commands.map(({ name, description }) => quote(`${name}:${plain(description)}`)).join(' ')})
  _arguments -C ${options.map(specOf).join(' ')} '(-):command:->command' '(-)*::argument:->argument'
  case "$state" in
    command) _describe command commands ;;
    argument)
      case "$words[1]" in
${cases.map((line) => `    ${line}`).join('\n')}
      esac ;;
  esac
}
compdef _rollcall rollcall
`
}

function fish(commands: readonly CompletedCommand[], options: readonly Option[]): string {
  const quote = (text: string) => `'${text.replace(/['\\]/g, '\\$&')}'`
  function line(condition: string, option: Option): string {
    const { long = '', required, argChoices, description } = option
    const choices = argChoices === undefined ? '-x' : `-x -a ${quote(argChoices.join(' '))}`
    const value = takesFile(option) ? '-r -F' : choices
    return `complete -c rollcall ${condition}-l ${long.slice(2)} ${required ? `${value} ` : ''}-d ${quote(description)}`
  }
  const own = commands.flatMap(({ name, description, options: all, choices }) => [
    `complete -c rollcall -n __fish_use_subcommand -a ${name} -d ${quote(description)}`,
    ...(choices.length === 0
      ? []
      : [`complete -c rollcall -n '__fish_seen_subcommand_from ${name}' -a ${quote(choices.join(' '))}`]),
    ...all
      .filter((option) => !options.includes(option))
      .map((option) => line(`-n '__fish_seen_subcommand_from ${name}' `, option)),
  ])
  return [
    '# rollcall completion fish | source',
    'complete -c rollcall -f',
    ...options.map((option) => line('', option)),
    ...own,
    '',
  ].join('\n')
}
