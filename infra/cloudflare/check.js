// wrangler runs this before it deploys. With an invalid config, the Worker would respond to every request with 503.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { RollcallError } from 'rollcall/core'
import { readWorkerConfig } from 'rollcall/deploy'
import { experimental_readRawConfig } from 'wrangler'

const settings = ['wrangler.json', 'wrangler.jsonc', 'wrangler.toml'].find((file) => existsSync(file))
const { rawConfig } = await experimental_readRawConfig({ config: settings })
try {
  const config = await readWorkerConfig(rawConfig, { file: 'rollcall.yaml', env: process.env }, console.warn)
  mkdirSync('.wrangler', { recursive: true })
  writeFileSync('.wrangler/rollcall.json', JSON.stringify(config))
} catch (error) {
  if (!(error instanceof RollcallError)) throw error
  console.error(error.message)
  process.exitCode = 2
}
