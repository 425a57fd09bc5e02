/** The format of a token's expiry: a date, or a time with a zone. */
export const UNTIL = /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d))?$/

const DAY = 'YYYY-MM-DD'.length

/** When a token with this `until` expires, in ms since the Unix epoch. A date is valid through the end of that day in UTC. */
export function expiryOf(until: string): number {
  return Date.parse(until.length === DAY ? `${until}T24:00Z` : until.replace(' ', 'T'))
}

/** Whether the date and the time exist. JavaScript reads 30 February as a day in March. */
export function isInCalendar(until: string): boolean {
  const day = until.slice(0, DAY)
  return expiryOf(until) > 0 && new Date(day).getUTCDate() === Number(day.slice(-2))
}
