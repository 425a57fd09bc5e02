import { createHandler } from '../../../functions/lambda-host.ts'

/** The AWS Lambda handler. It reads its config from the environment of the process. */
export const handler = await createHandler()
