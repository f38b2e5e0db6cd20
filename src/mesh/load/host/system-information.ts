/** Loads single modules of systeminformation, because its index would load about 70 others. */
import { createRequire } from 'node:module'
import type * as SystemInformation from 'systeminformation'

interface Modules {
  readonly 'cpu-current-load': Pick<typeof SystemInformation, 'currentLoad'>
}

export function systemInformation<Name extends keyof Modules>(name: Name): Modules[Name] {
  return createRequire(import.meta.url)(`systeminformation/${name}`) as Modules[Name]
}
