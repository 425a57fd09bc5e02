// erl_call is the C node with which a rebar3 release runs `ping`, `rpc`, `eval` and `stop`.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Peer } from './erlang.ts'

/** Applies `Module Function [Arguments]` in a node on the loopback, and returns the result, or rejects. */
export async function erlCall(peer: Peer, call: string): Promise<string> {
  const [program, port, cookie] = await Promise.all(
    [
      'filename:join([code:root_dir(), "erts-" ++ erlang:system_info(version), "bin", "erl_call"])',
      'element(2, erl_epmd:port_please(hd(string:split(atom_to_list(node()), "@")), {127,0,0,1}))',
      'atom_to_list(erlang:get_cookie())',
    ].map(async (expression) => String(JSON.parse(await peer.evaluate(expression)))),
  )
  const args = ['-address', `127.0.0.1:${port}`, '-r', '-c', cookie, '-a', call]
  return (await promisify(execFile)(program, args)).stdout
}
