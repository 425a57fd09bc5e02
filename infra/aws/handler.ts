// The entry point of the discovery function. At a cold start it reads the config's variables from SSM Parameter Store.
import { createHandler } from '../../functions/lambda-host.ts'
import { readParameters } from './parameters.ts'

const { ROLLCALL_PARAMETERS: paths } = process.env
if (paths !== undefined) await readParameters(paths.split(','), process.env)

/** The AWS Lambda handler. */
export const handler = await createHandler()
