// The preflight checks that a node can connect to a peer before it does. A dial that fails halfway through a join makes `global` disconnect
// healthy nodes.
//
// The node follows the steps of a real dial, with its own epmd module, resolver, socket options and certificates. An open port proves nothing,
// because a proxy accepts every connection. So the node begins a handshake under a name that no node has, and closes the socket when the peer has
// sent its own name. The peer logs nothing and emits no `nodeup`. The rest of the handshake would only check the cookie, so the two nodes' cookies
// are compared by their hashes.
//
// Invariant: the probe neither opens nor closes a connection between the two nodes. Where it cannot be made, the preflight falls back to a hidden
// connection that ends at once. That loses what the application or `global` sends over it in that moment, so it is the last resort.
import { createHash } from 'node:crypto'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Channel } from '../../../beam/channel.ts'
import { atom, isAtom, isTuple, type Term, tuple } from '../../../beam/etf/term.ts'
import { flagsOf } from '../../../beam/handshake-message.ts'
import type { CallOptions } from '../../../beam/request.ts'
import { evaluate } from '../../../beam/rpc.ts'

/** What a node requires in the handshake with one peer. */
export interface HandshakeRules {
  /** The hash of its cookie for that peer. The cookie itself stays in the node. Absent if the node could not be asked. */
  readonly cookieHash?: number
  /** Whether `net_kernel:allow/1` limits its peers. Such a node would refuse the probe's name, and log it. */
  readonly hasAllowList: boolean
}

/** The step at which a dial fails. `dial` is for an attempt that fails without a known cause. */
export type FailedStep = keyof typeof EXPLANATIONS

const EXPLANATIONS = {
  name_kind: (from, to) =>
    `${from} uses long names (-name), so it cannot dial ${to}, whose host has no dot. Use an IP address or a fully qualified host.`,
  resolution: (from, to) => `Name resolution of ${to} fails on ${from}. Check DNS or the hosts file there.`,
  epmd: (from, to) => `${from} gets no port for ${to} from epmd. Check that the firewall lets it reach that epmd.`,
  port: (from, to) => `${from} cannot open the distribution port of ${to}. Check the route and the firewall.`,
  tls: (from, to) => `TLS from ${from} to ${to} fails. Check that each node trusts the other's certificate.`,
  handshake: (from, to) =>
    `${from} opens the distribution port, but ${to} does not respond to the handshake. Check any proxy between them.`,
  cookie: () => 'They use different cookies for each other. Check the calls of erlang:set_cookie/2.',
  dial: () => 'Check the route, the firewall, the cookies and net_kernel:allow/1 between them.',
} as const satisfies Record<string, (from: NodeName, to: NodeName) => string>

// The prefix keeps the hash from being a valid response to the challenge of a handshake.
const HASH = { prefix: 'rollcall', bytes: 4 }
const RULES = `{
  binary:decode_unsigned(binary:part(erlang:md5(["${HASH.prefix}", atom_to_list(auth:get_cookie(Peer))]), 0, ${HASH.bytes})),
  net_kernel:allowed() =/= {ok, []}
}`

/**
 * An Erlang fun that probes a peer, and returns `ok` or the step that fails. It returns `unsupported` where it cannot
 * imitate the dial: with a custom carrier, or with TLS options that are not in `-ssl_dist_optfile`. `StepMs` limits
 * each step after name resolution. `Probe` runs in its own process, so that its sockets close when it ends.
 */
export const PROBE_FUN = `fun(Peer, StepMs) ->
  Supervisor = self(),
  Begin = fun(Step) -> Supervisor ! {step, Step} end,
  Require = fun({ok, Value}) -> Value; (_) -> throw(failed) end,
  Locate = fun(Name, Host, Family) ->
    Epmd = net_kernel:epmd_module(),
    Resolver = case erlang:function_exported(Epmd, address_please, 3) of true -> Epmd; false -> erl_epmd end,
    case Resolver:address_please(Name, Host, Family) of
      {ok, Ip, Port, _} -> {Ip, Port};
      Resolved ->
        Ip = Require(Resolved),
        Begin(epmd),
        case Epmd:port_please(Name, Ip) of {port, Port, _} -> {Ip, Port}; _ -> throw(failed) end
    end
  end,
  TlsOptions = fun(Host) ->
    error = init:get_argument(ssl_dist_opt),
    Given = ets:lookup_element(ssl_dist_opts, client, 2),
    Defaults = [{server_name_indication, Host}, {versions, ['tlsv1.2']}],
    Missing = [Default || {Key, _} = Default <- Defaults, not lists:keymember(Key, 1, Given)],
    [{erl_dist, true}, binary, {active, false}, {packet, 4} | Given ++ Missing]
  end,
  Secure = fun(Socket, Options) ->
    Begin(tls),
    case ssl:connect(Socket, Options) of
      {error, Reason} when element(1, Reason) =/= tls_alert -> error(Reason);
      Connected -> Require(Connected)
    end
  end,
  Handshake = fun(Transport, Socket) ->
    Begin(handshake),
    Receive = fun() ->
      case Transport:recv(Socket, 0) of
        {error, {tls_alert, _}} -> Begin(tls), throw(failed);
        Received -> Require(Received)
      end
    end,
    Alias = list_to_binary(lists:sublist("remsh-rollcall-probe-" ++ atom_to_list(node()), 255)),
    Transport:send(Socket, <<$N, ${flagsOf({ hidden: true })}:64, 4:32, (byte_size(Alias)):16, Alias/binary>>),
    case Receive() of
      <<"sok", _/binary>> -> ok;
      <<"s", Status/binary>> -> error(Status);
      _ -> throw(failed)
    end,
    Expected = atom_to_binary(Peer),
    case Receive() of
      <<$N, _:128, Size:16, Expected:Size/binary, _/binary>> -> ok;
      _ -> throw(failed)
    end
  end,
  Probe = fun() ->
    [Name, Host] = string:split(atom_to_list(Peer), "@"),
    {Family, Tls} = case init:get_argument(proto_dist) of
      error -> {inet, none};
      {ok, [["inet_tcp"]]} -> {inet, none};
      {ok, [["inet6_tcp"]]} -> {inet6, none};
      {ok, [["inet_tls"]]} -> {inet, TlsOptions(Host)};
      {ok, [["inet6_tls"]]} -> {inet6, TlsOptions(Host)}
    end,
    case net_kernel:longnames() =:= true andalso Host -- ".:" =:= Host of
      true -> Begin(name_kind), throw(failed);
      false -> ok
    end,
    {Ip, Port} = Locate(Name, Host, Family),
    Begin(port),
    Own = application:get_env(kernel, inet_dist_connect_options, []),
    Socket = Require(gen_tcp:connect(Ip, Port, [Family | Own] ++ [binary, {active, false}])),
    case Tls of
      none -> inet:setopts(Socket, [{packet, 2}]), Handshake(gen_tcp, Socket);
      _ -> Handshake(ssl, Secure(Socket, Tls))
    end
  end,
  Limit = fun(resolution) -> net_kernel:connecttime(); (_) -> StepMs end,
  Await = fun Await(Pid, Step) ->
    receive
      {step, Next} -> Await(Pid, Next);
      {'DOWN', _, process, Pid, ok} -> ok;
      {'DOWN', _, process, Pid, failed} -> Step;
      {'DOWN', _, process, Pid, _} -> unsupported
    after Limit(Step) -> exit(Pid, kill), Step
    end
  end,
  {Prober, _} = spawn_monitor(fun() -> exit(try Probe() catch throw:failed -> failed; _:_ -> unsupported end) end),
  Await(Prober, resolution)
end`

const PREFLIGHT = `
  ProbePeer = ${PROBE_FUN},
  ConnectHidden = fun() ->
    case net_kernel:hidden_connect_node(Peer) of
      true -> lists:member(Peer, nodes(hidden)) andalso erlang:disconnect_node(Peer), ok;
      _ -> dial
    end
  end,
  case {lists:member(Peer, nodes(connected)), ${RULES}, PeerRules} of
    {true, _, _} -> ok;
    {_, {Hash, _}, {PeerHash, _}} when is_integer(PeerHash), Hash =/= PeerHash -> cookie;
    {_, {_, false}, {_, false}} ->
      case ProbePeer(Peer, net_kernel:connecttime()) of unsupported -> ConnectHidden(); Result -> Result end;
    _ -> ConnectHidden()
  end`

/** The `cookieHash` of a node that has this cookie. */
export function hashOfCookie(cookie: string): number {
  return createHash('md5').update(`${HASH.prefix}${cookie}`, 'latin1').digest().readUIntBE(0, HASH.bytes)
}

/** Erlang funs for a process that stays in a node, so that their code is sent only once. The functions below convert their terms. */
export const RULES_FUN = `fun(Peer) -> ${RULES} end`
/** See {@link RULES_FUN}. */
export const PREFLIGHT_FUN = `fun(Peer, PeerRules) -> ${PREFLIGHT} end`

/** Asks the channel's node what it requires in the handshake with `peer`. Rejects as `call` does. */
export async function readHandshakeRules(
  channel: Channel,
  peer: NodeName,
  limits: CallOptions,
): Promise<HandshakeRules> {
  return rulesOf(await evaluate(channel, RULES, { Peer: atom(peer) }, limits))
}

/**
 * Makes the channel's node check that it can connect to `peer.node`. `peer.rules` are what that peer requires of it. Resolves with the step that
 * fails, or with undefined if it can connect. Rejects as `call` does.
 */
export async function runPreflight(
  channel: Channel,
  peer: { readonly node: NodeName; readonly rules: HandshakeRules },
  limits: CallOptions,
): Promise<FailedStep | undefined> {
  const variables = { Peer: atom(peer.node), PeerRules: termOfRules(peer.rules) }
  return failedStepOf(await evaluate(channel, PREFLIGHT, variables, limits))
}

/** Reads the result of {@link RULES_FUN}. */
export function rulesOf(result: Term): HandshakeRules {
  const [cookieHash, hasAllowList] = isTuple(result, 2) ? result.elements : []
  return { ...(typeof cookieHash === 'number' && { cookieHash }), hasAllowList: isAtom(hasAllowList, 'true') }
}

/** The second argument of {@link PREFLIGHT_FUN}. */
export function termOfRules({ cookieHash, hasAllowList }: HandshakeRules): Term {
  return tuple(cookieHash ?? atom('unknown'), atom(String(hasAllowList)))
}

/** Reads the result of {@link PREFLIGHT_FUN}. */
export function failedStepOf(result: Term): FailedStep | undefined {
  if (isAtom(result, 'ok')) return undefined
  return isAtom(result) && Object.hasOwn(EXPLANATIONS, result.name) ? (result.name as FailedStep) : 'dial'
}

/** Says what failed in a dial from one node to another, and what to check. */
export function explainStep(step: FailedStep, from: NodeName, to: NodeName): string {
  return EXPLANATIONS[step](from, to)
}
