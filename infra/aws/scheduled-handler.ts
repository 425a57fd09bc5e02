// The entry point of the scheduled controller. It reads the config's variables from SSM Parameter Store.
import { createHandler } from '../../agent/lambda.ts'
import { withParameters } from './parameters.ts'

/** The AWS Lambda handler. */
export const handler = await withParameters(createHandler)
