/**
 * Loads single modules of systeminformation. Its index would load 20 others, and starts a process
 * on Windows.
 */
import { createRequire } from 'node:module'
import type * as SystemInformation from 'systeminformation'

interface Modules {
  readonly cpu: Pick<typeof SystemInformation, 'currentLoad'>
  readonly memory: Pick<typeof SystemInformation, 'mem'>
}

export function systemInformation<Name extends keyof Modules>(name: Name): Modules[Name] {
  return createRequire(import.meta.url)(`systeminformation/lib/${name}.js`) as Modules[Name]
}
