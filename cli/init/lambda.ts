// `rollcall init lambda`: a CDK project with a copy of the stack in infra/aws.
import { stringify } from 'yaml'
import { OWN_TABLE, readDeployment, readScheduled } from '../deploy/lambda.ts'
import { functionPart, type RawConfig } from '../deploy/function-config.ts'
import { CDK_DEPLOY } from '../project/function-project.ts'
import { configForHost, functionConfigText, hasOwnAuth, isControllerConfig } from './function-config.ts'
import { CONFIG } from './output.ts'
import {
  alertNotes,
  type HostOutput,
  type ProjectConfig,
  jsonText,
  mainDirectory,
  nameFunction,
  packageDirectory,
  withoutLiteralSecrets,
} from './function-directory.ts'
import type { PackageArchive } from './package-archive.ts'
import { TEMPLATES } from './templates.ts'

const STORE = { store: 'dynamodb', table: OWN_TABLE }

const scheduledNotes = (directory: string): string[] => [
  `Change the config in ${directory}/${CONFIG}. It is validated before each deployment.`,
  'This is a scheduled controller, because the config has mode: controller and no auth.',
  'For a discovery function instead, pass --source. Or add the auth entry that rollcall token prints, and a basename to each source that lists addresses.',
  'Lambda runs this controller once a minute. Add the IDs of its subnets and security groups to cdk.json.',
  'They must allow access to the nodes, and to Parameter Store through NAT or a VPC endpoint.',
]

/**
 * Generates the directory for `cdk deploy`. A controller config without `auth` gets a schedule, and any other config a function URL. Throws `config`
 * if it cannot work on Lambda.
 */
export function lambdaFiles(given: ProjectConfig, archive: PackageArchive): HostOutput {
  const { raw: written, file, directory = mainDirectory('lambda') } = given
  const isScheduled = isScheduledConfig(written)
  const { name, notes: nameNotes } = nameFunction(given, isScheduled ? 'scheduled' : 'lambda')
  const { raw, notes, tokens } = isScheduled ? { raw: written, notes: [], tokens: [] } : configForHost(written, STORE)
  const deployed = withoutLiteralSecrets(isScheduled ? { ...raw, agent: undefined } : functionPart(raw), given)
  const read = isScheduled ? readScheduled : readDeployment
  const { config, variables, warnings = [] } = read(stringify(deployed.raw), { file, env: deployed.env })
  const { cdk, functionStack, scheduledStack, stackPackages } = TEMPLATES
  const context = { ...cdk.context, config: CONFIG, name, ...(isScheduled && { subnets: [], securityGroups: [] }) }
  const content = {
    packages: stackPackages,
    files: {
      [CONFIG]: functionConfigText(JSON.parse(config)),
      'cdk.json': jsonText({ ...cdk, context }),
      '.gitignore': 'node_modules\ndist\n',
      ...(isScheduled ? scheduledStack : functionStack),
    },
    notes: [...notes, ...nameNotes, ...deployed.notes, ...(isScheduled ? scheduledNotes(directory) : alertNotes(raw))],
    next: [
      ...deployed.next,
      ...variables.map(
        (each) => `aws ssm put-parameter --type SecureString --name /${name}/${each} --value "$${each}"`,
      ),
      'npx cdk bootstrap',
      CDK_DEPLOY,
    ],
  }
  return {
    ...packageDirectory(directory, content, archive),
    warnings,
    tokens,
    ...(!isScheduled && { served: deployed.raw }),
  }
}

/** Whether a config is deployed as a scheduled controller. */
export function isScheduledConfig(raw: RawConfig): boolean {
  return isControllerConfig(raw) && !hasOwnAuth(raw)
}
