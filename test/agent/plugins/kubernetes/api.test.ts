import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { createApi } from '../../../../agent/plugins/kubernetes/api.ts'
import { podConfig } from '../../../../agent/plugins/kubernetes/in-cluster-config.ts'
import { kubernetesOptionsSchema } from '../../../../core/sources/kubernetes.ts'
import { createDirectory } from '../../../support/directory.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { contextOf } from '../../../support/observations.ts'

const TOKEN = 'xq7Tz91LmPw4'
const LINES = {
  'an error event': JSON.stringify({ type: 'ERROR', object: { kind: 'Status', code: 500, message: `echo ${TOKEN}` } }),
  'a line that is not JSON': `echo ${TOKEN}`,
}

for (const [what, line] of Object.entries(LINES)) {
  test(`a watch hides its token in ${what}`, async (t) => {
    const { url } = await serveLoopback(t, (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/json' }).end(`${line}\n`)
    })
    const tokenFile = join(await createDirectory(t, { token: TOKEN }), 'token')
    const options = kubernetesOptionsSchema.parse({ service: 'app', server: url, tokenFile })
    const context = contextOf('kubernetes')
    const api = createApi({ options, namespace: 'web', context, inCluster: podConfig })
    t.after(() => api.close())
    const shown = inspect(await Array.fromAsync(await api.watch({}, context.signal)).catch((error) => error))
    assert.match(shown, /echo/)
    assert.ok(!shown.includes(TOKEN), shown)
  })
}
