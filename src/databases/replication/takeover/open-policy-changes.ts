/** Answers changes of the settings of takeover, and loads their code with the first one. */
import type { TakeoverSettings } from '../../views.ts'
import type { Change, PolicyChanges, PolicyChangesDeps } from './policy-changes.ts'
import { SETTINGS_TYPE } from './types.ts'

/** Changes the settings that are given at the primary, and returns all. @throws MeshError */
export type ChangePolicy = (change: Change) => Promise<TakeoverSettings>

export function openPolicyChanges(deps: PolicyChangesDeps): ChangePolicy {
  let loaded: Promise<PolicyChanges> | undefined
  const changes = (): Promise<PolicyChanges> =>
    (loaded ??= import('./policy-changes.ts').then(({ PolicyChanges }) => new PolicyChanges(deps)))
  deps.messages.product.handle(SETTINGS_TYPE, async ({ from, body }) =>
    (await changes()).answer(from.peerId, body),
  )
  return async (change) => await (await changes()).change(change)
}
