/** Control methods of `rdb keys:…`. */
import { flag, invalid } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import type { KeyringService } from './keyring.ts'

export interface Deps {
  readonly membership: { readonly keyring: KeyringService }
}

export const keyMethods = {
  'keys-list': method({ mesh: flag }, ({ membership }: Deps, { mesh }) =>
    membership.keyring.list(mesh),
  ),
  'keys-install': method({}, ({ membership }: Deps) => membership.keyring.install()),
  'keys-use': method({ fingerprint: fingerprintStart }, ({ membership }: Deps, { fingerprint }) =>
    membership.keyring.use(fingerprint),
  ),
  'keys-remove': method(
    { fingerprint: fingerprintStart, force: flag },
    ({ membership }: Deps, { fingerprint, force }) =>
      membership.keyring.remove(fingerprint, { force }),
  ),
}

export function fingerprintStart(value: unknown): string {
  if (typeof value === 'string' && /^[0-9a-f]{4,16}$/.test(value)) return value
  throw invalid('a fingerprint needs the first 4 to 16 of its hexadecimal digits')
}
