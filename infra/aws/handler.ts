// The entry point of the discovery function. It reads the config's variables from SSM Parameter Store.
import { createHandler } from '../../functions/lambda-host.ts'
import { withParameters } from './parameters.ts'

/** The AWS Lambda handler. */
export const handler = await withParameters(createHandler)
