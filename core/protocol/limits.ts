// The limits of the HTTP API that both the discovery function and its clients apply.

/** The longest poll. Most proxies and load balancers close a request without a response after one minute. */
export const MAX_WAIT_MS = 30_000

/** The shortest lease. A request and a pause of the runtime can together outlast a TTL below one second. */
export const MIN_TTL_MS = 1_000

/**
 * The size limit of a registration without its report. Enough for an id, an address and some labels, and a client can
 * still read a list of 10,000.
 */
export const MAX_REGISTRATION_BYTES = 4_096
