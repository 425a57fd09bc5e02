// The setups that `init` offers, and the flags that belong to each.
import { RollcallError } from '../../core/common/error.ts'
import { FUNCTION_HOSTS } from '../project/function-project.ts'
import { ownCommand } from '../terminal/own-command.ts'

type Flag = 'namespace' | 'service' | 'names' | 'upgrade' | 'source'

const CHOICES = `Nothing was written. Choose a setup.

A discovery function, with which Elixir, Erlang, Gleam or JavaScript nodes register (recommended):
  rollcall init worker   # on Cloudflare Workers
  rollcall init lambda   # on AWS Lambda
  rollcall init serve    # on your own server, without a cloud account

A controller, which connects Elixir, Erlang or Gleam nodes without a library in the app:
  rollcall init kubernetes --namespace shop --source 'kubernetes: { resource: pods, selector: app=shop }'
  rollcall init compose --service web
  rollcall init fly
  rollcall init local                                      # for the nodes on this machine
  rollcall init --source 'dns: { query: shop.internal }'   # anywhere else

docs/which-setup.md compares them. docs/guides/migrating.md has the --source for each strategy of libcluster.`
const PLACES_OF_FLAG: readonly (readonly [Flag, readonly string[]])[] = [
  ['namespace', ['kubernetes']],
  ['service', ['compose']],
  ['names', ['compose']],
  ['upgrade', FUNCTION_HOSTS],
]

/** What `init` prints without a place or a source. */
export function listChoices(): string[] {
  return CHOICES.replaceAll(/(?<=^ {2})rollcall/gm, ownCommand).split('\n')
}

/** Throws `usage` for a flag that would have no effect in this place. */
export function requireFittingFlags(place: string | undefined, flags: Partial<Record<Flag, unknown>>): void {
  for (const [flag, places] of PLACES_OF_FLAG) {
    if (flags[flag] === undefined || places.includes(place ?? '')) continue
    const commands = new Intl.ListFormat('en-GB').format(places.map((each) => `init ${each}`))
    throw new RollcallError('usage', `--${flag} applies only to ${commands}.`)
  }
  if (place === 'local' && flags.source !== undefined) {
    throw new RollcallError('usage', 'init local finds the nodes on this machine by itself. Remove local or --source.')
  }
}
