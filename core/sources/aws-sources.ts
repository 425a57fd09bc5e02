import { cloudmapOptionsSchema } from './cloudmap.ts'
import { ec2OptionsSchema } from './ec2.ts'

/** The AWS sources. Edge hosts leave them out, because the AWS clients are too large there. */
export const awsSources = { ec2: ec2OptionsSchema, cloudmap: cloudmapOptionsSchema }
