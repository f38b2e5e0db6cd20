import { expect, it } from 'vitest'
import { LargeDatagrams } from '../../../../../src/mesh/membership/reachability/large-datagrams.ts'
import { VirtualClock } from '../../../../support/clock.ts'

/** The datagram's own header and seal, and the headers of UDP and IPv6. */
const AROUND_BYTES = 49 + 48

it('tests a path with pings that pass the MTU of WireGuard in one piece', async () => {
  const sizes: number[] = []
  const send = (_peerId: string, payload: Uint8Array): void => {
    sizes.push(payload.length + AROUND_BYTES)
    check.handleAck(2 ** 32)
  }
  const clock = new VirtualClock()
  const datagrams = { send, payloadBytesMax: 1_351 }
  const check = new LargeDatagrams(datagrams, clock)
  const areDropped = check.areDropped('peer')
  clock.advance(125)
  expect([await areDropped, Math.max(...sizes)]).toEqual([false, 1_420])
})
