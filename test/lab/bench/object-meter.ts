// Counts what Cloudflare bills, in memory, and serves it at /usage. usage-worker.ts logs each event instead, which
// would take more CPU time than the renewals of a large cluster.
const usage = { requests: 0, objectRequests: 0, messages: 0, rowsWritten: 0, objectStarts: 0 }

export function meterWorker(worker) {
  return {
    fetch(request, ...rest) {
      if (request.url.endsWith('/usage')) return Response.json(usage)
      usage.requests++
      return worker.fetch(request, ...rest)
    },
  }
}

export function meterObject(Unmetered) {
  return class extends Unmetered {
    constructor(state, env) {
      const { sql } = state.storage
      const exec = sql.exec.bind(sql)
      sql.exec = (...query) => {
        const cursor = exec(...query)
        // The counter includes index rows, and is final only when the cursor is exhausted.
        const rows = cursor.toArray()
        usage.rowsWritten += cursor.rowsWritten
        return { toArray: () => rows }
      }
      super(state, env)
      usage.objectStarts++
    }

    fetch(request) {
      usage.objectRequests++
      return super.fetch(request)
    }

    webSocketMessage(socket, message) {
      usage.messages++
      return super.webSocketMessage(socket, message)
    }
  }
}
