import { fileURLToPath } from 'node:url'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { createTestHarness } = await import('wrangler')

type Harness = ReturnType<typeof createTestHarness>
type Workers = NonNullable<Parameters<typeof createTestHarness>[0]>['workers']

/** Creates the Worker as wrangler.toml deploys it, in a real workerd, with variables of its own and other workers beside it. */
export function startHarness(vars: Record<string, string>, others: Workers = []): Harness {
  const root = fileURLToPath(new URL('../..', import.meta.url))
  return createTestHarness({ root, workers: [{ configPath: 'wrangler.toml', vars }, ...others] })
}
