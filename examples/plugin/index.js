// A plugin for an inventory service. It registers this node, long-polls for the list, and announces the node's leave.
// It imports nothing at run time, so it works with any installation of rollcall.

/**
 * rollcall calls this factory for each entry of a config, and again after the node has left and restarted.
 *
 * @returns {import('rollcall/agent').SourcePlugin<{ url: string }>}
 */
export default function createPlugin() {
  let isLeaving = false
  /** @type {Promise<unknown>} */
  let lastWrite = Promise.resolve()

  /**
   * @param {string} url
   * @param {import('rollcall/agent').PluginContext} context
   */
  function announce(url, { self, listenOnly, request }) {
    // A controller has no node to announce, and `rollcall look` must change nothing.
    if (self === undefined || listenOnly) return Promise.resolve()
    const write = () => {
      const body = JSON.stringify({ status: isLeaving ? 'leaving' : 'up' })
      return request(`${url}/nodes/${encodeURIComponent(self)}`, { method: 'PUT', body })
    }
    // One write at a time, so that an earlier `up` cannot overtake `leaving`.
    lastWrite = lastWrite.then(write, write)
    return lastWrite
  }

  return {
    options: {
      parse(given) {
        const { url } = /** @type {{ url?: unknown }} */ (given)
        if (typeof url === 'string') return { url }
        throw new Error('url is required')
      },
    },

    /**
     * @param {{ url: string }} options
     * @param {import('rollcall/agent').PluginContext} context
     */
    async *watch({ url }, context) {
      const { request, signal, intervalMs = 5000 } = context
      let version = -1
      while (!signal.aborted) {
        // In every round, because the inventory may have restarted.
        await announce(url, context)
        const timeoutMs = intervalMs + 10_000
        const response = await request(`${url}/nodes?version=${version}&wait=${intervalMs}`, { timeoutMs })
        const list = /** @type {{ version: number, nodes: import('rollcall/core').Member[] }} */ (response.json())
        version = list.version
        yield list.nodes
      }
    },

    async leave({ url }, context) {
      isLeaving = true
      await announce(url, context)
    },
  }
}
