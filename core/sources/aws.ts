import * as z from 'zod/mini'
import { basename, name, timeout } from '../schema/fields.ts'
import { baseUrl, caFile } from './base-url.ts'

/** Options that all AWS sources share; `timeout` in ms. */
export interface AwsOptions {
  region?: string | undefined
  endpoint?: string | undefined
  timeout: number
}

// The region becomes part of the host that receives credentials.
const REGION = /^[a-z0-9]+(-[a-z0-9]+)*$/

/** Whether `value` is a well-formed region name. */
export function isRegion(value: string): boolean {
  return value.length <= 63 && REGION.test(value)
}

/** The schemas of the options that all AWS sources share. */
export const awsOptions = {
  name,
  region: z.optional(z.string().check(z.refine(isRegion, { error: 'expected a region like eu-west-1' }))),
  endpoint: z.optional(baseUrl),
  caFile,
  basename,
  timeout,
}
