import { mock } from 'node:test'
import { Command } from 'commander'
import { main } from '../../cli/program.ts'

/** Writes the command line as lines: each command with its arguments, and each flag with its default. */
export async function commandLines(): Promise<string[]> {
  const program = await readProgram()
  return [program, ...program.commands].flatMap((command) => {
    const head = command === program ? program.name() : `${program.name()} ${command.name()}`
    return [
      head,
      ...command.registeredArguments.flatMap((argument) => {
        const line = `${head} ${argument.name()}`
        return argument.required ? [line] : [line, `${line}?`]
      }),
      ...command.options.flatMap(({ flags, defaultValue }) => {
        const line = `${head} ${flags}`
        return defaultValue === undefined ? [line] : [line, `${line} = ${defaultValue}`]
      }),
    ]
  })
}

/** Gets the commands from the library that would parse the command line. */
async function readProgram(): Promise<Command> {
  const parsing = mock.method(Command.prototype, 'parseAsync', async function (this: Command) {
    return this
  })
  await main([])
  parsing.mock.restore()
  const [call] = parsing.mock.calls
  return call?.this as Command
}
