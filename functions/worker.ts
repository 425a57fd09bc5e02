// The Worker that the repository's wrangler.toml deploys. It is not part of the package.
import { createConsoleLog } from '../runtime/console-log.ts'
import { buildApp } from './api/app.ts'
import type { Env } from './hosts/edge-app.ts'
import { problem } from './http/problem.ts'
import { createWorker, type Worker } from './worker-host.ts'

export { RegistryObject } from './worker-host.ts'

const SECRET = 'ROLLCALL_TOKEN_SHA256'
const SECRET_MISSING =
  `The secret ${SECRET} is not set, so this Worker refuses all callers. ` +
  'In the clone, run "npm run worker-token", which writes it to .dev.vars. Then restart "wrangler dev", ' +
  'or run "npm run wrangler -- deploy --config wrangler.toml --secrets-file .dev.vars".'

const worker = createWorker()

/** A config that a user has edited may not use the secret. */
function lacksSecret(env: Env): boolean {
  return !env[SECRET] && String(env.ROLLCALL_CONFIG).includes(`\${${SECRET}}`)
}

function refuse(): never {
  throw problem('auth_not_configured', SECRET_MISSING)
}

const guarded: Worker = {
  fetch(request, env, execution) {
    if (!lacksSecret(env)) return worker.fetch(request, env, execution)
    // The Worker would only say that its config is invalid, because the reason may contain a secret.
    const refusing = buildApp({ topologies: {}, loaders: {}, log: createConsoleLog('error'), guard: refuse })
    return refusing.fetch(request, execution)
  },
}

export default guarded
