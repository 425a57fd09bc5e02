import { stringify } from 'yaml'
import { OWN_TABLE, readDeployment, readScheduled } from '../deploy/lambda.ts'
import type { RawConfig } from '../deploy/served.ts'
import { CONFIG, type FirstFiles } from './first-files.ts'
import { configOrFirst, type GivenConfig, type Installation, jsonText, packageFolder } from './function-folder.ts'
import { TEMPLATES } from './templates.ts'

const FOLDER = 'rollcall-lambda'
const SCHEDULED_NOTES = [
  'Lambda runs this controller once a minute. Write the ids of its subnets and security groups into cdk.json.',
  'They must reach the nodes, and Parameter Store through NAT or an endpoint.',
]

/**
 * A folder for `cdk deploy`, with the stack of infra/aws. The config of a controller without `auth` gets a schedule, any other one a URL. Throws
 * `config` if it cannot work on Lambda.
 */
export function lambdaFiles(given: GivenConfig, installation: Installation): FirstFiles {
  const { raw, notes } = configOrFirst(given, { store: 'dynamodb', table: OWN_TABLE })
  const { mode } = (raw['distribution'] as { beam?: RawConfig } | undefined)?.beam ?? {}
  const isScheduled = mode === 'controller' && raw['auth'] === undefined
  const { config, variables } = (isScheduled ? readScheduled : readDeployment)(stringify(raw), given)
  const { cdk, stack, stackPackages } = TEMPLATES
  const name = isScheduled ? 'rollcall-controller' : 'rollcall'
  const context = { ...cdk.context, config: CONFIG, name, ...(isScheduled && { subnets: [], securityGroups: [] }) }
  const folder = {
    packages: stackPackages,
    files: {
      [CONFIG]: stringify(JSON.parse(config), { lineWidth: 0 }),
      'cdk.json': jsonText({ ...cdk, context }),
      '.gitignore': 'node_modules\ndist\n',
      ...stack,
    },
    notes: [
      ...notes,
      `Change the config in ${FOLDER}/${CONFIG}. Each deployment checks it first.`,
      ...(isScheduled ? SCHEDULED_NOTES : []),
    ],
    next: [
      ...variables.map(
        (each) => `aws ssm put-parameter --type SecureString --name /${name}/${each} --value "$${each}"`,
      ),
      'npx cdk bootstrap',
      'npx cdk deploy',
    ],
  }
  return packageFolder(FOLDER, folder, installation)
}
