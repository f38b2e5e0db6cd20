import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { PeerRefusals } from '../../../../src/queries/routing/refusals.ts'
import { VirtualClock } from '../../../support/clock.ts'

it('remembers what a peer forbids for ten seconds', () => {
  const clock = new VirtualClock()
  const refusals = new PeerRefusals(clock)
  const refuse = (action: string): void => {
    refusals.handleRefusal(
      'a',
      new MeshError('ERR_FORBIDDEN', 'db1 accepts no writes', { details: { action } }),
    )
  }
  refuse('anything else')
  expect(refusals.of('a')).toBeNull()
  refuse('writes')
  clock.advance(9_999)
  expect(refusals.of('a')).toMatchObject({ action: 'writes', reason: 'db1 accepts no writes' })
  clock.advance(1)
  expect(refusals.of('a')).toBeNull()
})
