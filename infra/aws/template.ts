import { App } from 'aws-cdk-lib'
import { Template } from 'aws-cdk-lib/assertions'
import { createStack, type StackOptions } from './stack.ts'

/** Returns the stack's CloudFormation template as plain JSON, for tests. The CDK writes its other files into `directory`. */
export function templateOf(options: StackOptions, directory: string): Record<string, unknown> {
  const app = new App({ analyticsReporting: false, outdir: directory })
  return Template.fromStack(createStack(app, options)).toJSON()
}
