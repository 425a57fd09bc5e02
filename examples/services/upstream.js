// Calls one kind of service. It needs only `fetch`, so the gateway and the services share it.
import { createClient } from 'rollcall/client'

const ATTEMPTS = 3

/** Returns a function that GETs a path from the replicas in turn. Keep it: its client caches the list of peers. */
export function upstream(topology, { ROLLCALL_URL: url, ROLLCALL_TOKEN: token }, timeoutMs = 2_000) {
  const client = createClient({ url, token, topology })
  let turn = 0
  let lastCode

  return async function call(path) {
    // Call peers() for each request. It asks the discovery function at most once a second.
    const { peers, error } = await client.peers()
    // With an error, the list may be old, but is still the best there is. Log that once, not for each request.
    if (error && error.code !== lastCode) console.warn(`The list of ${topology} may be wrong: ${error.message}`)
    lastCode = error?.code

    // A listed replica may have just crashed or lost its database, so try the next. Retry only what is safe to repeat.
    const first = turn++
    let failure
    for (let attempt = 0; attempt < Math.min(ATTEMPTS, peers.length); attempt++) {
      const origin = originOf(peers[(first + attempt) % peers.length].address)
      try {
        const response = await fetch(origin + path, { signal: AbortSignal.timeout(timeoutMs) })
        if (response.status < 500) return response
        // An unread body would hold its connection.
        await response.body?.cancel()
        failure = `${origin} returned HTTP ${response.status}`
      } catch (cause) {
        failure = `${origin} did not respond (${cause.message})`
      }
    }
    throw new Error(`The call to ${topology} failed: ${failure}.`)
  }
}

function originOf({ host, port }) {
  // In a URL, an IPv6 address needs brackets.
  return host.includes(':') ? `http://[${host}]:${port}` : `http://${host}:${port}`
}
