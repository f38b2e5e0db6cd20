/** Control methods of `rdb invite` and `rdb join`. */
import { invalid, nullable, within } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import { fingerprintStart } from '../keys/control.ts'
import { INVITATION_MS_MAX, INVITATION_MS_MIN } from './core/invitations.ts'
import type { InvitationService } from './invitations.ts'
import type { JoinView } from './views.ts'

/** Twice the length of an invitation with 8 long host names. */
const targetCharactersMax = 4_096

export interface Deps {
  readonly membership: {
    readonly invitations: InvitationService
    readonly joiner: { join(to: string): Promise<JoinView> }
  }
}

export const joiningMethods = {
  /** Returns a new invitation with its text, which is valid for `forMs`. */
  invite: method(
    {
      forMs: within(
        INVITATION_MS_MIN,
        INVITATION_MS_MAX,
        'the milliseconds that an invitation is valid',
      ),
    },
    ({ membership }: Deps, { forMs }) => membership.invitations.invite(forMs),
  ),
  /** Lists the open invitations, without their texts. */
  invitations: method({}, ({ membership }: Deps) => membership.invitations.list()),
  /** Closes one open invitation, or all with null. Returns those that it closed. */
  'invitations-revoke': method({ id: nullable(fingerprintStart) }, ({ membership }: Deps, { id }) =>
    membership.invitations.revoke(id),
  ),
  /** Joins the mesh of an address or invitation. */
  join: method({ to: joinTarget }, ({ membership }: Deps, { to }) => membership.joiner.join(to)),
}

function joinTarget(value: unknown): string {
  if (typeof value === 'string' && value !== '' && value.length <= targetCharactersMax) return value
  throw invalid('no address or invitation to join is given')
}
