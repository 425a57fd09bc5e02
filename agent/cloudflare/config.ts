// The config of a controller on a Worker. An option that cannot work there is refused before the round, which would otherwise ignore it or fail
// with an error that hides the cause.
import { type Config, controllerOf, parseConfig, type SourceConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { configError } from '../../core/schema/errors.ts'
import { readConfigVariable } from '../../core/config/from-env.ts'
import { workerSourceOf } from './sources.ts'

const FILE = 'ROLLCALL_CONFIG'
// A Worker has no host name, and an Erlang node keeps each name that it has seen as an atom.
const DEFAULT_NAME = 'rollcall@worker'

const BEAM_REFUSALS = {
  tls: 'A VPC Network binding opens only plain TCP. For nodes with TLS, run the controller with cron or on AWS Lambda.',
  boot: 'Nodes cannot call a Worker while they boot. Remove boot, or run rollcall agent.',
  cookieFile: 'A Worker has no files. Write cookie: "${RELEASE_COOKIE}", and set that secret.',
}
/** The options of sources that name a file, and what to do instead. */
const FILE_OPTIONS = {
  caFile: 'Use a server with a publicly trusted certificate.',
  tokenFile: 'Write token: "${ROLLCALL_TOKEN}", and set that secret.',
  hostsFile: 'List the hosts under hosts.',
}

/** Reads the config from the variables of a Worker, and gives the controller a stable name. Throws `config` for what a Worker cannot do. */
export function readWorkerConfig(env: Readonly<Record<string, unknown>>): Config {
  const origin = { file: FILE, env }
  const config = parseConfig(readConfigVariable(origin), origin)
  const beam = controllerOf(config)
  if (beam === undefined) {
    throw configError(FILE, ['distribution'], 'No node runs on a Worker. Use beam with mode: controller.')
  }
  for (const [option, sentence] of Object.entries(BEAM_REFUSALS)) {
    if (option in beam) throw configError(FILE, ['distribution', 'beam', option], sentence)
  }
  if (config.agent.state !== undefined) {
    const sentence = 'A Worker has no files. Remove state, or run the controller with cron.'
    throw configError(FILE, ['agent', 'state'], sentence)
  }
  for (const { sources } of Object.values(config.topologies)) sources.forEach(requireWorkerSource)
  return { ...config, node: config.node ?? DEFAULT_NAME, isDefaultName: config.node === undefined }
}

function requireWorkerSource(source: SourceConfig): void {
  // The kind comes first: advice about an option would not help a source that cannot work at all.
  workerSourceOf(source)
  const { id, kind, options } = source
  const refuse = (sentence: string) => new RollcallError('config', `source ${id}: ${sentence}`)
  for (const [option, advice] of Object.entries(FILE_OPTIONS)) {
    if (options[option] !== undefined) throw refuse(`A Worker has no files, so it cannot read ${option}. ${advice}`)
  }
  const { server } = options
  if (kind === 'dns' && typeof server === 'string' && !server.startsWith('http')) {
    throw refuse('A Worker sends DNS queries only over HTTPS. Use an https:// server, or remove server.')
  }
}
