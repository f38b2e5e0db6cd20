import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { describe, expect, it } from 'vitest'
import {
  keepAlive,
  SILENCE_CHECK_MS,
} from '../../../../../src/mesh/transport/libp2p/transport/keep-alive.ts'
import { VirtualClock } from '../../../../support/clock.ts'

class FakeMuxer {
  pings = 0
  reads = 0
  onData(): void {
    this.reads++
  }
  ping(): Promise<number> {
    this.pings++
    return Promise.resolve(1)
  }
}

const fakeMuxers = (): StreamMuxerFactory =>
  ({ protocol: '/fake', createStreamMuxer: () => new FakeMuxer() }) as unknown as StreamMuxerFactory

function connect(muxers: StreamMuxerFactory) {
  const connection = Object.assign(new EventTarget(), { status: 'open' })
  const muxer = muxers.createStreamMuxer(connection as unknown as MessageStream)
  return { connection, muxer: muxer as unknown as FakeMuxer }
}

describe('keeping connections alive', () => {
  it("pings a silent connection well before libp2p's timeout, and never one that is heard", () => {
    const clock = new VirtualClock()
    const muxers = keepAlive(fakeMuxers, clock)()
    const [silent, heard] = [connect(muxers).muxer, connect(muxers).muxer]
    for (let step = 0; step < 3; step++) {
      clock.advance(30_000)
      heard.onData()
    }
    expect([silent.pings, heard.pings, heard.reads]).toEqual([1, 0, 3])
  })

  it('has one timer, and none after the last connection has closed', () => {
    const clock = new VirtualClock()
    const muxers = keepAlive(fakeMuxers, clock)()
    const [first, second] = [connect(muxers), connect(muxers)]
    first.connection.dispatchEvent(new Event('close'))
    clock.advance(2 * SILENCE_CHECK_MS)
    expect([first.muxer.pings, second.muxer.pings, clock.pending]).toEqual([0, 1, 1])
    second.connection.dispatchEvent(new Event('close'))
    expect(clock.pending).toBe(0)
  })
})
