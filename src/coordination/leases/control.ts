/** Control methods of `rdb lease:…`. */
import { nameOf, nullable, within } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import {
  LEASE_NAME_CHARACTERS_MAX,
  LEASE_PURPOSE_CHARACTERS_MAX,
  LEASE_TTL_MS,
} from './core/limits.ts'
import type { LeasesOfCommands } from './held-for-command.ts'
import type { Leases } from './leases.ts'

export interface Deps {
  readonly coordination: { readonly leases: Leases; readonly forCommands: LeasesOfCommands }
}

const leaseName = nameOf('lease', LEASE_NAME_CHARACTERS_MAX)

export const leaseMethods = {
  leases: method({}, ({ coordination }: Deps) => coordination.leases.list()),
  /**
   * Waits for a lease and holds it as long as the connection is open. If the caller disappears, the
   * lease ends after its time; `lease-release` ends it at once.
   */
  'lease-hold': method(
    {
      name: leaseName,
      ttlMs: within(LEASE_TTL_MS.min, LEASE_TTL_MS.max, 'the milliseconds of a lease'),
      waitMs: nullable(within(0, 2 ** 31 - 1, 'the wait for a lease')),
      purpose: (value) =>
        typeof value === 'string' ? value.slice(0, LEASE_PURPOSE_CHARACTERS_MAX) : '',
    },
    ({ coordination }: Deps, request, signal) => coordination.forCommands.hold(request, signal),
  ),
  'lease-release': method(
    { name: leaseName, token: within(0, Number.MAX_SAFE_INTEGER, 'the token of a lease') },
    async ({ coordination }: Deps, { name, token }) => {
      await coordination.forCommands.release(name, token)
      return null
    },
  ),
}
