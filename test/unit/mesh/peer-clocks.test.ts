import { expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { pause } from '../../../src/base/time/clock.ts'
import { PeerClocks } from '../../../src/mesh/peer-clocks.ts'
import { turn, VirtualClock } from '../../support/clock.ts'

it.each([
  { peer: 'slow', behindMs: 0, delayMs: 5_000, expected: 0 },
  { peer: 'behind', behindMs: 5_000, delayMs: 10, expected: 4_990 },
  { peer: 'older and slow', behindMs: 0, delayMs: 5_000, expected: null },
  { peer: 'older and behind', behindMs: 5_000, delayMs: 10, expected: 5_010 },
])(
  'a peer that is $peer has a skew of $expected',
  async ({ peer, behindMs, delayMs, expected }) => {
    const clock = new VirtualClock()
    const request = async () => {
      await pause(clock, delayMs)
      if (peer.startsWith('older')) throw new MeshError('ERR_NO_HANDLER', 'no handler')
      return clock.wallMs() - behindMs
    }
    const clocks = new PeerClocks({
      clock,
      load: { peers: { clockAheadMs: () => behindMs + delayMs } },
      messages: { product: { request, handle: () => () => undefined } },
    })
    expect(clocks.aheadMs(peer)).toBeNull()
    clock.advance(delayMs)
    await turn()
    expect(clocks.aheadMs(peer)).toBe(expected)
  },
)
