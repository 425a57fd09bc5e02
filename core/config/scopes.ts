// The two tokens that rollcall advises. No message guesses which one a caller wants, or advises adding a scope: the
// read-only token may be in browsers and at a monitoring service.

/** The scopes of the nodes' token, as the value of `--verbs`. */
export const NODE_SCOPES = 'read,plan,register'
/** The scope of the token for people and monitors. */
export const MONITOR_SCOPES = 'read'

/** What to do about a token that lacks a scope. */
export const SCOPE_ADVICE =
  `Use another token: nodes need one from rollcall token --verbs ${NODE_SCOPES}, ` +
  `and monitors one from rollcall token --verbs ${MONITOR_SCOPES}.`
