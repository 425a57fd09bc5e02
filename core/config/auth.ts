// What every host says about a config whose `auth` it refuses. Each follows the name of a file or an option.

/** For a discovery function without `auth`. */
export const AUTH_MISSING =
  'a discovery function needs auth. Add the entry that rollcall token prints. ' +
  'For a trial with rollcall serve on one machine, write auth: local.'

/** For `auth: local` on a host that does not know where its callers are. */
export const AUTH_LOCAL =
  'local works only with rollcall serve. Add the entry that rollcall token prints, ' +
  'or write auth: none to allow every caller.'
