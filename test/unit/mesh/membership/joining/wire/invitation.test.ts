import { describe, expect, it } from 'vitest'
import {
  readInvitation,
  writeInvitation,
} from '../../../../../../src/mesh/membership/joining/wire/invitation.ts'

const invitation = {
  secret: new Uint8Array(32).fill(9),
  peerId: '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  label: 'staging',
  addresses: ['10.0.0.1:7400', '[fd00::1]:7400'],
}

describe('the text of an invitation', () => {
  it('needs no quotes in a shell, and reads back', () => {
    const text = writeInvitation(invitation)
    expect(text).toMatch(/^invite-[\w-]+$/)
    expect(readInvitation(text)).toEqual(invitation)
  })

  it('is refused with any character missing or changed', () => {
    const text = writeInvitation(invitation)
    for (let index = 7; index < text.length; index++) {
      const other = text[index] === 'A' ? 'B' : 'A'
      expect(readInvitation(text.slice(0, index))).toBeNull()
      expect(readInvitation(text.slice(0, index) + other + text.slice(index + 1))).toBeNull()
    }
  })

  it.each(['', 'invite-', 'invite-AAAAAAAA', `invite-${'A'.repeat(5_000)}`, '10.0.0.1:7400'])(
    'is not %j',
    (text) => {
      expect(readInvitation(text)).toBeNull()
    },
  )
})
