import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { temporaryDirectory } from '../../support/cli-process.ts'
import { freePort } from '../../support/free-ports.ts'
import { until } from '../../support/until.ts'

const PROGRAM = join(import.meta.dirname, 'node_modules/.bin/verdaccio')

/** An npm registry on loopback. */
export interface Registry {
  readonly url: string
  /** The variables that make npm publish there. */
  readonly env: Readonly<Record<string, string>>
  readonly stop: () => Promise<void>
}

/** Starts a registry to which anyone may publish rollcall. It reads all other packages from the user's registry. */
export async function startVerdaccio(): Promise<Registry> {
  const address = `127.0.0.1:${await freePort()}`
  const url = `http://${address}/`
  const config = JSON.stringify({
    storage: './storage',
    web: { enable: false },
    uplinks: { usual: { url: execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim() } },
    packages: {
      '{rollcall,@*/rollcall}': { access: '$all', publish: '$all' },
      '**': { access: '$all', proxy: 'usual' },
    },
  })
  // npm does not publish without a token.
  const directory = await temporaryDirectory({ 'config.yaml': config, npmrc: `//${address}/:_authToken=any` })
  const args = ['--no-warnings', PROGRAM, '--config', join(directory.path, 'config.yaml'), '--listen', address]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  const exited = once(child, 'exit')

  async function stop(): Promise<void> {
    child.kill('SIGKILL')
    await exited
    await directory.remove()
  }

  try {
    await until('Verdaccio to respond', async () => (await fetch(`${url}-/ping`)).ok)
  } catch (error) {
    await stop()
    throw error
  }
  return { url, env: { npm_config_registry: url, npm_config_userconfig: join(directory.path, 'npmrc') }, stop }
}
