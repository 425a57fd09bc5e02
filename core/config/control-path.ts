/** The longest path of a Unix socket that macOS takes, in bytes. Linux takes 107. */
export const MAX_CONTROL_BYTES = 103

/**
 * Returns the path of the agent's control socket: `control`, else one beside the state file. Undefined if the config has neither. It is
 * control.sock beside state.json, and web.json.sock beside web.json: the agents of several nodes may keep their states in one folder.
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
