// `rollcall init lambda`: a CDK project with a copy of the stack in infra/aws.
import { stringify } from 'yaml'
import { OWN_TABLE, readDeployment, readScheduled } from '../deploy/lambda.ts'
import { functionPart, type RawConfig } from '../deploy/function-config.ts'
import { findExistingName } from './deployment-name.ts'
import { CONFIG } from './output.ts'
import {
  ALERT_GUIDE,
  configForHost,
  type HostOutput,
  type ProjectConfig,
  type Installation,
  jsonText,
  nameFunction,
  packageDirectory,
  topologiesWithRegistry,
  withoutLiteralSecrets,
} from './function-directory.ts'
import { TEMPLATES } from './templates.ts'

const DIRECTORY = 'rollcall-lambda'
const SCHEDULED_NOTES = [
  'This is a scheduled controller, because the config has mode: controller and no auth.',
  'For a discovery function instead, pass --source. Or add the auth entry that rollcall token prints, and a basename to each source that lists addresses.',
  'Lambda runs this controller once a minute. Add the IDs of its subnets and security groups to cdk.json.',
  'They must allow access to the nodes, and to Parameter Store through NAT or a VPC endpoint.',
]

/**
 * Generates the directory for `cdk deploy`. A controller config without `auth` gets a schedule, and any other config a function URL. Throws `config`
 * if it cannot work on Lambda.
 */
export function lambdaFiles(given: ProjectConfig, installation: Installation): HostOutput {
  const { raw: written = {}, file } = given
  const { mode } = (written['distribution'] as { beam?: RawConfig } | undefined)?.beam ?? {}
  const isScheduled = mode === 'controller' && written['auth'] === undefined
  const { name, notes: nameNotes } = nameFunction(given, isScheduled ? 'scheduled' : 'lambda')
  const { raw, notes } = isScheduled
    ? { raw: written, notes: [`The config comes from ${file}.`] }
    : functionConfig(given, name)
  const deployed = withoutLiteralSecrets(isScheduled ? { ...raw, agent: undefined } : functionPart(raw), given)
  const read = isScheduled ? readScheduled : readDeployment
  const { config, variables, warnings = [] } = read(stringify(deployed.raw), { file, env: deployed.env })
  const { cdk, functionStack, scheduledStack, stackPackages } = TEMPLATES
  const context = { ...cdk.context, config: CONFIG, name, ...(isScheduled && { subnets: [], securityGroups: [] }) }
  const directory = {
    packages: stackPackages,
    files: {
      [CONFIG]: stringify(JSON.parse(config), { lineWidth: 0 }),
      'cdk.json': jsonText({ ...cdk, context }),
      '.gitignore': 'node_modules\ndist\n',
      ...(isScheduled ? scheduledStack : functionStack),
    },
    notes: [
      ...notes,
      ...nameNotes,
      ...deployed.notes,
      `Change the config in ${DIRECTORY}/${CONFIG}. It is validated before each deployment.`,
      ...(isScheduled ? SCHEDULED_NOTES : []),
    ],
    next: [
      ...deployed.next,
      ...variables.map(
        (each) => `aws ssm put-parameter --type SecureString --name /${name}/${each} --value "$${each}"`,
      ),
      'npx cdk bootstrap',
      'npx cdk deploy',
    ],
  }
  return {
    ...packageDirectory(DIRECTORY, directory, installation),
    warnings,
    ...(!isScheduled && { served: deployed.raw }),
  }
}

/** Only a new stack gets `alert`. An existing one may have healthy nodes that send no reports. */
function functionConfig(given: ProjectConfig, stack: string): { raw: RawConfig; notes: string[] } {
  const { raw, notes } = configForHost(given, { store: 'dynamodb', table: OWN_TABLE })
  const undecided = topologiesWithRegistry(raw).filter(([, topology]) => !('alert' in topology))
  if (undecided.length === 0) return { raw, notes }
  const exists = findExistingName(given.files, 'lambda')?.claims?.some(({ value }) => value === stack)
  if (exists) return { raw, notes: [...notes, `For an alarm on a dead cluster, set alert: true: ${ALERT_GUIDE}.`] }
  for (const [, topology] of undecided) topology['alert'] = true
  return { raw, notes: [...notes, `With alert: true, a dead cluster raises an alarm after 5 minutes: ${ALERT_GUIDE}.`] }
}
