/** What a plan from a stub function says. */
export interface StubPlan {
  /** Its lines about sources and connections, each with its line break. */
  readonly lines?: string
  readonly isFormed?: boolean
  readonly minPeers?: number
  readonly recheckMs?: number | bigint
  /** As JSON. */
  readonly state?: string
}

/** Writes a plan with the lines that the function always sends. Its peers are the nodes that it connects. */
export function stubPlan({
  lines = '',
  isFormed = true,
  minPeers,
  recheckMs = 50,
  state = '{}',
}: StubPlan = {}): string {
  const peers = lines.match(/(?<=^connect )\S+/gm) ?? []
  return [
    `formed ${isFormed ? 'yes' : 'no'}\n`,
    lines,
    `${['peers', ...peers].join(' ')}\n`,
    `policy ${minPeers ?? '-'} yes\n`,
    'lag 60000\n',
    'revision a\n',
    `recheck ${recheckMs}\n`,
    `state ${state}\n`,
  ].join('')
}
