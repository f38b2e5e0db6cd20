import { expect, it } from 'vitest'
import type { Member } from '../../../../src/mesh/membership/core/types.ts'
import { managedMember } from '../../../../src/coordination/voters/managed-member.ts'
import { createTestRecord } from '../../../support/member-records.ts'

const member: Member = {
  signed: { record: createTestRecord('one'), envelope: new Uint8Array() },
  state: 'failed',
  stateSinceMs: 1_000,
  suspectedBy: [],
  probationUntilMs: null,
  flapping: false,
  removedBy: null,
}
const seenAt = (nowMs: number, fields: Partial<Member>) =>
  managedMember({ ...member, ...fields }, (peerId) => peerId, nowMs)

it('a member is away from its failure to its return, though not steady at once', () => {
  expect(seenAt(61_000, {})).toMatchObject({ awayMs: 60_000, isSteady: false })
  const returning = { probationUntilMs: 90_000 }
  expect(seenAt(61_000, returning)).toMatchObject({ awayMs: 0, isSteady: false })
  expect(seenAt(91_000, { state: 'alive' })).toMatchObject({ awayMs: 0, isSteady: true })
})
