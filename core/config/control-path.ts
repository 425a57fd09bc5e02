/** The maximum length of a Unix socket path on macOS, in bytes. Linux allows 107. */
export const MAX_CONTROL_BYTES = 103

/**
 * Returns the path of the agent's control socket: `control`, or else a socket beside the state file. Undefined if the config has neither.
 * state.json gives control.sock, and web.json gives web.json.sock, so several sidecars can keep their state in one directory.
 */
export function controlPathOf({
  control,
  state,
}: {
  readonly control?: string | undefined
  readonly state?: string | undefined
}): string | undefined {
  return control ?? (state && `${state}.sock`.replace(/(^|[/\\])state\.json\.sock$/, '$1control.sock'))
}
