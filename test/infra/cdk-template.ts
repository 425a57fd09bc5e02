import { createRequire } from 'node:module'
import { createStack, type StackOptions } from '../../infra/aws/stack.ts'

// The CDK is installed beside the stack.
const require = createRequire(new URL('../../infra/aws/', import.meta.url))
const { App } = require('aws-cdk-lib')
const { Template } = require('aws-cdk-lib/assertions')

/** Returns the stack's CloudFormation template as plain JSON. The CDK writes its other files into `directory`. */
export function templateOf(options: StackOptions, directory: string): Record<string, unknown> {
  const app = new App({ analyticsReporting: false, outdir: directory })
  return Template.fromStack(createStack(app, options)).toJSON()
}
