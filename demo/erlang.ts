// The Erlang side of the demo: compiles the client in clients/erlang, and starts nodes that run it.
import { fileURLToPath } from 'node:url'
import type { NodeName } from '../core/model/node-name.ts'
import { type Program, startProgram } from './program.ts'

/** What a node needs to run the client. */
export interface ErlangSettings {
  readonly node: NodeName
  readonly cookie: string
  readonly epmdPort: number
  readonly functionUrl: string
  /** The directory with the compiled client. */
  readonly directory: string
}

/** The key in `persistent_term` of the number of peers that a node had when `rollcall:start_link/1` returned. */
export const PEERS_AT_START = 'peers_at_start'

const SOURCES = fileURLToPath(new URL('../clients/erlang/rollcall/src', import.meta.url))
const NO_CRASH_DUMP = { ERL_CRASH_DUMP_SECONDS: '0' }

// This must also run on releases that are too old for the client. OTP 25.1 has ERTS 13.1.
const COMPILE = `
  [Sources, Directory] = init:get_plain_arguments(),
  Fail = fun(Format, Values) ->
    io:format(standard_error, Format ++ "~n", Values),
    halt(1)
  end,
  Erts = [list_to_integer(Part) || Part <- string:tokens(erlang:system_info(version), ".")],
  Erts >= [13, 1] orelse Fail("it needs OTP 25.1 or later, and erl is OTP ~s", [erlang:system_info(otp_release)]),
  Missing = [atom_to_list(App) || App <- [compiler, crypto, inets, ssl], code:lib_dir(App) =:= {error, bad_name}],
  Missing =:= [] orelse Fail("it needs OTP applications that are not installed (~s)", [lists:join(", ", Missing)]),
  Compile = fun(File) ->
    case compile:file(filename:join(Sources, File), [{outdir, Directory}, return_errors]) of
      {ok, _} -> ok;
      {error, [{_, [{_, Module, Error} | _]} | _], _} ->
        Fail("~s does not compile (~ts)", [File, Module:format_error(Error)])
    end
  end,
  lists:foreach(Compile, filelib:wildcard("*.erl", Sources)),
  halt().`

/** Compiles the client into `directory`. If this machine's Erlang cannot run it, the program fails with the reason. */
export function startCompiler(directory: string): Program {
  return startProgram(['-noinput', '-eval', COMPILE, '-extra', SOURCES, directory], { file: 'erl', env: NO_CRASH_DUMP })
}

/** The call that starts the client. An application makes it through its supervisor. */
export function clientCall(functionUrl: string): string {
  return `rollcall:start_link(#{url => "${functionUrl}", topology => "demo"})`
}

/** Starts a node that runs only the client. It exits if the client does. */
export function startErlangNode({ node, cookie, epmdPort, functionUrl, directory }: ErlangSettings): Program {
  const main = `
    {ok, _} = application:ensure_all_started(inets),
    {ok, _} = ${clientCall(functionUrl)},
    persistent_term:put(${PEERS_AT_START}, length(nodes())),
    timer:sleep(infinity).`
  const args = [
    ['-noinput', '-name', node, '-setcookie', cookie],
    // Otherwise `erl` starts an epmd daemon, which stays permanently if Ctrl-C has just freed the port.
    ['-start_epmd', 'false'],
    ['-kernel', 'inet_dist_use_interface', '{127,0,0,1}'],
    ['-pa', directory, '-eval', main],
  ]
  return startProgram(args.flat(), { file: 'erl', env: { ...NO_CRASH_DUMP, ERL_EPMD_PORT: String(epmdPort) } })
}
