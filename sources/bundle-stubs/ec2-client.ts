// These are named, so that a bundle contains only the parts of the package that they need. The whole package takes 90 MB of memory.
// ../optional/tsconfig.json puts this module in place of the package.
export { DescribeInstancesCommand, EC2Client } from '@aws-sdk/client-ec2'
