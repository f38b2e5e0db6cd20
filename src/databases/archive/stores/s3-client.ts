/**
 * The S3 client has a bundle of its own. It is too large to load in advance, so a node inside a
 * program loads it from the copy of its build, which no installation replaces.
 */
import {
  loadConfig,
  NODE_REGION_CONFIG_FILE_OPTIONS,
  NODE_REGION_CONFIG_OPTIONS,
} from '@smithy/core/config'

export { S3 } from '@aws-sdk/client-s3'

/** Reads the region from AWS's variables or profile, without asking EC2's metadata service. */
export function findRegion(): Promise<string> {
  return loadConfig(
    {
      ...NODE_REGION_CONFIG_OPTIONS,
      environmentVariableSelector: (env) => env['AWS_REGION'] ?? env['AWS_DEFAULT_REGION'],
      default: 'us-east-1',
    },
    { ...NODE_REGION_CONFIG_FILE_OPTIONS, ignoreCache: true },
  )()
}
