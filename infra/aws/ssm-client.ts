// These named exports let esbuild tree-shake the rest of the package.
export { GetParametersCommand, SSMClient } from '@aws-sdk/client-ssm'
