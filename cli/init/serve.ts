// `rollcall init serve`: an npm project that runs the discovery function on any machine with Node.js.
import { parseWholeConfig } from '../../agent/config/read.ts'
import { requireServable } from '../../functions/hosts/node/reloadable-app.ts'
import { functionPart, variablesOf } from '../deploy/function-config.ts'
import { DEPLOYMENT_FIELD } from '../project/function-project.ts'
import { configForHost, functionConfigText } from './function-config.ts'
import {
  alertNotes,
  type HostOutput,
  mainDirectory,
  monitorNotes,
  nameFunction,
  packageDirectory,
  type ProjectConfig,
  withoutLiteralSecrets,
} from './function-directory.ts'
import { CONFIG } from './output.ts'
import type { PackageArchive } from './package-archive.ts'

// systemd sets the variable, so the same config runs under infra/systemd/function.service, where /etc is read-only.
const STORE = { store: 'sqlite', file: '${STATE_DIRECTORY:-.}/rollcall.db' }
const HOSTING = 'For TLS and systemd, see docs/guides/self-hosting.md.'

/** Generates the directory for `npm start`. Throws `config` if `rollcall serve` would refuse the config. */
export function serveFiles(given: ProjectConfig, archive: PackageArchive): HostOutput {
  const { directory = mainDirectory('serve'), file } = given
  const { raw, notes, tokens } = configForHost(given.raw, STORE)
  const deployed = withoutLiteralSecrets(functionPart(raw), given)
  const config = parseWholeConfig(deployed.raw, { file, env: deployed.env })
  requireServable(config)
  const isOpen = raw['auth'] === 'none'
  const listening = isOpen
    ? 'The config has auth: none, so npm start serves only this machine.'
    : 'npm start serves plain HTTP on every interface, which suits only a private network.'
  const content = {
    packages: {},
    manifest: {
      [DEPLOYMENT_FIELD]: nameFunction(given, 'serve').name,
      // Without exec, Debian's sh would not pass on the SIGTERM that npm gets, and the server would keep running.
      scripts: { start: `exec rollcall serve${isOpen ? '' : ' --host 0.0.0.0'}` },
    },
    files: { [CONFIG]: functionConfigText(deployed.raw), '.gitignore': 'node_modules\nrollcall.db*\n' },
    notes: [...notes, ...deployed.notes, `${listening} ${HOSTING}`, ...monitorNotes(raw), ...alertNotes(raw)],
    next: [...variablesOf(JSON.stringify(deployed.raw)).map((name) => `export ${name}=...`), 'npm start'],
  }
  const warnings = (config.warnings ?? []).map(({ message }) => message)
  return { ...packageDirectory(directory, content, archive), served: deployed.raw, tokens, warnings }
}
