import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { parseIpv4 } from '../../../core/model/node-name.ts'
import { freePort } from '../../support/free-ports.ts'
import { defaultRelease, environmentOf } from '../../support/otp.ts'
import { soon, until } from '../../support/until.ts'

/** A private epmd, with a function to end it. */
export interface Epmd {
  readonly port: number
  readonly pid: number
  stop(): Promise<void>
}

/** A real BEAM node for tests. */
export interface Peer {
  readonly node: string
  readonly pid: number
  /**
   * Runs an expression on the node and returns its value as text (`~0p`, or `inspect` in Elixir). Rejects with a raised error. Each call
   * has its own variables.
   */
  readonly evaluate: (expression: string) => Promise<string>
  /** The output of the node so far, including its log. */
  readonly output: () => string
  /** Sends a signal to the process. With `SIGSTOP` the peer keeps its connections but does not answer. */
  signal(name: NodeJS.Signals): void
  /** Sends `SIGSTOP`, and waits until the process has stopped. Until then, its other threads still answer. */
  freeze(): Promise<void>
  /** Sends `SIGTERM`, as a deploy does, and waits for the end of the graceful shutdown. */
  stop(): Promise<void>
  /** Kills the process by its pid, and waits for its end. */
  kill(): Promise<void>
}

export interface PeerOptions {
  /** OTP's default, for a node in a network namespace. Otherwise it listens only at the address in its name. */
  readonly listensEverywhere?: boolean
  /** The full name. If the host has no dot or colon, the node runs with `-sname`, otherwise with `-name`. */
  name: string
  cookie: string
  epmdPort: number
  flags?: readonly string[]
  /** With false, the node boots without its name, and `flags` must start the distribution. */
  isDistributed?: boolean
  /** The OTP release to run on. By default the one in PATH. */
  otp?: string
  /** Arguments before the program, which run it on another host. */
  enter?: readonly string[]
}

// A BEAM node ends when its stdin closes, but epmd does not read stdin.
const epmds = new Set<ChildProcess>()
process.once('exit', () => epmds.forEach((child) => child.kill('SIGKILL')))

/** Starts a separate epmd on `port` (by default a free one). Resolves when it listens. */
export async function startEpmd(
  options: { port?: number; address?: string; enter?: readonly string[] } = {},
): Promise<Epmd> {
  const port = options.port ?? (await freePort())
  const address = options.address === undefined ? [] : ['-address', options.address]
  // With two -d, epmd reports when it has bound its sockets. With one, it reports too early.
  const [program = '', ...args] = [...(options.enter ?? []), 'epmd', '-d', '-d', '-port', String(port), ...address]
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
  epmds.add(child)
  await lineOf(child, child.stderr, /entering the main select/)
  // The output of a few requests fills the pipe, so epmd would hang while this process is busy. It ignores SIGPIPE.
  child.stderr.destroy()
  return {
    port,
    pid: child.pid ?? 0,
    async stop() {
      epmds.delete(child)
      await end(child)
    },
  }
}

const ERLANG_LOOP = `
  Loop = fun Loop() ->
    case io:get_line("") of
      Line when is_list(Line) ->
        [Id, Code] = string:lexemes(Line, " \\n"),
        spawn(fun() ->
          Text = try
            {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(base64:decode(Code)) ++ "."),
            {ok, Forms} = erl_parse:parse_exprs(Tokens),
            {value, Value, _} = erl_eval:exprs(Forms, []),
            {"ok", io_lib:format("~0tp", [Value])}
          catch Class:Reason -> {"error", io_lib:format("~0tp", [{Class, Reason}])} end,
          io:format("~n#~s ~s ~s~n", [Id, element(1, Text), base64:encode(unicode:characters_to_binary(element(2, Text)))])
        end),
        Loop();
      _ -> halt(0)
    end
  end,
  io:format("~n#ready ~s~n", [erlang:system_info(otp_release)]), Loop().`

const ELIXIR_LOOP = `
  loop = fn loop ->
    case IO.gets("") do
      line when is_binary(line) ->
        [id, code] = String.split(line)
        spawn(fn ->
          {status, text} =
            try do
              {value, _} = Code.eval_string(Base.decode64!(code))
              {"ok", inspect(value)}
            rescue
              error -> {"error", inspect(error)}
            catch
              kind, reason -> {"error", inspect({kind, reason})}
            end
          IO.puts("\\n##{id} #{status} #{Base.encode64(text)}")
        end)
        loop.(loop)
      _ -> System.halt(0)
    end
  end
  IO.puts("\\n#ready #{System.otp_release()} with Elixir #{System.version()}")
  loop.(loop)`

/**
 * Starts an Erlang node. If the host of its name is an IPv4 address, it only listens there. Resolves when it answers. It ends with this
 * process.
 */
export function startErl(options: PeerOptions): Promise<Peer> {
  return startPeer(options, 'erl', ['-noshell', ...nodeFlags(options), ...(options.flags ?? []), '-eval', ERLANG_LOOP])
}

/** Starts an Elixir node. Its expressions are Elixir. */
export function startElixir(options: PeerOptions): Promise<Peer> {
  const flags = [...nodeFlags(options), ...(options.flags ?? [])].join(' ')
  return startPeer(options, 'elixir', ['--erl', flags, '-e', ELIXIR_LOOP])
}

function nodeFlags({ name, cookie, isDistributed = true, listensEverywhere }: PeerOptions): string[] {
  const host = name.slice(name.indexOf('@') + 1)
  const quad = parseIpv4(host)
  const bound =
    quad === undefined || listensEverywhere ? [] : ['-kernel', 'inet_dist_use_interface', `{${quad.join(',')}}`]
  // Without -start_epmd false, a node that finds no epmd would start a daemon that keeps running.
  const named = isDistributed ? [/[.:]/.test(host) ? '-name' : '-sname', name] : []
  return [...named, '-setcookie', cookie, '-start_epmd', 'false', ...bound]
}

async function startPeer(options: PeerOptions, program: string, flags: readonly string[]): Promise<Peer> {
  const env = { ...environmentOf(options.otp ?? defaultRelease), ERL_EPMD_PORT: String(options.epmdPort) }
  const [entered = '', ...args] = [...(options.enter ?? []), program, ...flags]
  const child = spawn(entered, args, { env, stdio: ['pipe', 'pipe', 'pipe'] })
  const waiting = new Map<string, { resolve: (text: string) => void; reject: (error: Error) => void }>()
  let output = ''
  let asked = 0
  let ended = false
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()))
  child.stdin.on('error', (error) => (output += String(error)))
  createInterface(child.stdout).on('line', (line) => {
    const [, id, status, code] = /^#(\d+) (ok|error) (\S*)$/.exec(line) ?? []
    if (id === undefined || code === undefined) {
      output += `${line}\n`
      return
    }
    const text = Buffer.from(code, 'base64').toString()
    const { resolve, reject } = waiting.get(id) ?? {}
    waiting.delete(id)
    if (status === 'ok') resolve?.(text)
    else reject?.(new Error(`${options.name}: ${text}`))
  })
  child.once('exit', () => {
    ended = true
    for (const { reject } of waiting.values()) reject(new Error(`${options.name} ended\n${output}`))
  })
  report(await lineOf(child, child.stdout, /^#ready (.*)/))
  return {
    node: options.name,
    pid: child.pid ?? 0,
    evaluate: (expression) =>
      new Promise((resolve, reject) => {
        if (ended) return reject(new Error(`${options.name} has ended`))
        const id = String(++asked)
        waiting.set(id, { resolve, reject })
        child.stdin.write(`${id} ${Buffer.from(expression).toString('base64')}\n`)
      }),
    output: () => output,
    signal: (name) => void child.kill(name),
    freeze: () => freeze(child),
    stop: () => soon(`${options.name} to stop`, end(child, 'SIGTERM')),
    kill: () => end(child),
  }
}

/** Sends `SIGSTOP` to a process, and waits until it has stopped. */
export async function freeze(child: ChildProcess): Promise<void> {
  child.kill('SIGSTOP')
  await until(`${child.pid} to stop`, async () => /\) T /.test(await readFile(`/proc/${child.pid}/stat`, 'utf8')))
}

const reported = new Set<string>()

/** Prints each release once, as its node reports it. */
function report(release: string): void {
  if (!reported.has(release)) console.error(`OTP ${release}`)
  reported.add(release)
}

/** Waits for a line. Resolves with what the pattern's group matches in it. */
function lineOf(child: ChildProcess, stream: NodeJS.ReadableStream, pattern: RegExp): Promise<string> {
  return new Promise((resolve, reject) => {
    let seen = ''
    const onData = (chunk: Buffer) => {
      seen += chunk.toString()
      // The last piece may be half a line.
      const found = seen
        .split('\n')
        .slice(0, -1)
        .flatMap((line) => pattern.exec(line) ?? [])
      if (found.length === 0) return
      stream.off('data', onData)
      child.off('exit', onExit)
      // Without a reader, the pipe would fill up and block the program.
      stream.resume()
      resolve(found[1] ?? '')
    }
    const onExit = () => reject(new Error(`${child.spawnargs.join(' ')} ended before it was up:\n${seen}`))
    stream.on('data', onData)
    child.once('exit', onExit)
    child.once('error', reject)
  })
}

async function end(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill(signal)
  await exited
}

/** Erlang code that counts the connections that a node loses from then on. {@link NODEDOWNS} returns the count. */
export const COUNT_NODEDOWN = `
  Up = self(),
  spawn(fun() ->
    ets:new(losses, [named_table, duplicate_bag]), ok = net_kernel:monitor_nodes(true), Up ! counting,
    (fun Loop() -> receive {nodedown, Node} -> ets:insert(losses, {Node}); _ -> ok end, Loop() end)()
  end),
  receive counting -> ok end`

/** With this, a closed socket is gone at once, as it is after some minutes. The other end learns nothing from it. */
export const NO_LINGER = `[inet:setopts(Socket, [{linger, {true, 0}}])
  || {_, Socket} <- erlang:system_info(dist_ctrl), is_port(Socket)]`

/** Lists the nodes that a node is still dialling. */
export const PENDING_DIALS = `{ok, Nodes} = net_kernel:nodes_info(),
  [Node || {Node, Info} <- Nodes, not lists:member({state, up}, Info), lists:member({type, normal}, Info)]`

export const NODEDOWNS = 'ets:info(losses, size)'
