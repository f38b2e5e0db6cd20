/**
 * Loads the YAML library on first use. Its 72 modules are not needed without a configuration file.
 */
import { createRequire } from 'node:module'
import type * as Yaml from 'yaml'

let loaded: typeof Yaml | null = null

/** Uses `require`, because options are read synchronously. */
export function yaml(): typeof Yaml {
  return (loaded ??= createRequire(import.meta.url)('yaml') as typeof Yaml)
}
