/** The end of a token: a day, or a time with its zone. */
export const UNTIL = /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d))?$/

const DAY = 'YYYY-MM-DD'.length

/** When a token with this `until` ends, in ms since the Unix epoch. A day counts to its end in UTC. */
export function expiryOf(until: string): number {
  return Date.parse(until.length === DAY ? `${until}T24:00Z` : until.replace(' ', 'T'))
}

/** Whether the day and the time exist. JavaScript takes 30 February for a day in March. */
export function isInCalendar(until: string): boolean {
  const day = until.slice(0, DAY)
  return expiryOf(until) > 0 && new Date(day).getUTCDate() === Number(day.slice(-2))
}
