import { policySchema } from '../../../core/config/policy-schema.ts'

/** The interval of each source in ms, so that the mesh heals within seconds. */
export const INTERVAL_MS = 1_000

/** Removal, with the shortest delays that the interval allows. The other settings have their defaults. */
export const GIVEN_POLICY = { disconnect: 'absent', grace: '5s', confirm: '20s' }

/** The complete policy of an agent with these settings. */
export const POLICY = policySchema.parse(GIVEN_POLICY)

/**
 * `net_ticktime` of the Erlang nodes in s. A disconnected node is noticed after 6 to 10 s, so a fault of 12 s has an effect. A process can
 * also wait 8 s for a busy CPU without being dropped. Members have 60 s, the default of OTP.
 */
export const TICK_TIME_S = 8

export const COOKIE = 'chaos'
export const BASENAME = 'app'
export const ZONE = 'chaos.test'
export const TOPOLOGY = 'web'
export const EPMD_PORT = 4369
export const FUNCTION_PORT = 8787
export const AGENT_PORT = 8788
// Another host asks the agents for their plans.
export const AGENT_TOKEN = 'the-token-of-the-observer'
