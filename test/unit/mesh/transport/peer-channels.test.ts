import { describe, expect, it } from 'vitest'
import {
  PeerChannels,
  type PeerChannelsDeps,
} from '../../../../src/mesh/transport/peer-channels.ts'
import { settle, until, VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'
import { MemoryNetwork } from '../../../support/memory-network.ts'

const clock = new VirtualClock()

async function channelsOf(
  network: MemoryNetwork,
  self: string,
  given: Partial<PeerChannelsDeps> = {},
): Promise<{ readonly channels: PeerChannels; readonly log: string[] }> {
  const log: string[] = []
  const channels = new PeerChannels({
    protocol: '/test/1.0',
    streams: network.node(self),
    clock,
    log: silentLog,
    frameBytesMax: 1_000,
    queuedBytesMax: 10_000,
    onFrame: (peerId, frame) => log.push(`${peerId}: ${Buffer.from(frame).toString()}`),
    onOpened: (peerId) => log.push(`opened ${peerId}`),
    onBroken: (peerId, side) => log.push(`broken ${side} ${peerId}`),
    ...given,
  })
  await channels.start()
  return { channels, log }
}

const frame = (text: string): Uint8Array => Buffer.from(text)

describe('channels to peers', () => {
  it('carry frames in order on one stream, those from before it is open too', async () => {
    const network = new MemoryNetwork()
    const a = await channelsOf(network, 'a', { greeting: () => frame('hello') })
    const b = await channelsOf(network, 'b')
    expect(a.channels.hasRoom('b')).toBe(false)
    for (const text of ['1', '2']) expect(a.channels.send('b', frame(text))).toBe(true)
    await until('the stream is open', () => a.channels.hasRoom('b'))
    a.channels.send('b', frame('3'))
    await until('all have arrived', () => b.log.length === 4)
    expect(b.log).toEqual(['a: hello', 'a: 1', 'a: 2', 'a: 3'])
    expect(network.opened).toBe(1)
    expect(a.log).toEqual(['opened b'])
  })

  it('wait longer after each failure before they open a stream again', async () => {
    const network = new MemoryNetwork()
    const { channels, log } = await channelsOf(network, 'a')
    for (const waitMs of [50, 100, 200, 400, 800, 1_000, 1_000]) {
      const failures = log.length
      expect(channels.send('b', frame('lost'))).toBe(true)
      await until('the dial failed', () => log.length > failures)
      clock.advance(waitMs - 1)
      expect(channels.send('b', frame('too early'))).toBe(false)
      clock.advance(1)
    }
    expect(new Set(log)).toEqual(new Set(['broken out b']))
    await channelsOf(network, 'b')
    channels.connect('b')
    await until('the stream is open', () => channels.hasRoom('b'))
    expect(channels.counters).toMatchObject({ opened: 1, broken: 7, dropped: 14 })
  })

  it('notify both sides of a broken stream, and open another one', async () => {
    const network = new MemoryNetwork()
    const a = await channelsOf(network, 'a')
    const b = await channelsOf(network, 'b')
    a.channels.send('b', frame('1'))
    await until('it has arrived', () => b.log.length === 1)
    network.cut('b')
    expect([a.log.at(-1), b.log.at(-1)]).toEqual(['broken out b', 'broken in a'])
    clock.advance(50)
    a.channels.send('b', frame('2'))
    await until('the next one has arrived', () => b.log.includes('a: 2'))
  })

  it('refuse what a peer that reads nothing leaves waiting, and say when there is room', async () => {
    const network = new MemoryNetwork({ windowBytes: 1_000 })
    const rooms: string[] = []
    const a = await channelsOf(network, 'a', { onRoom: (peerId) => rooms.push(peerId) })
    const paused: Array<() => void> = []
    await network.node('b').handle(
      '/test/1.0',
      (stream) => {
        stream.onBytes(() => undefined)
        stream.pause()
        paused.push(() => stream.resume())
      },
      { inboundStreamsMax: 1 },
    )
    a.channels.connect('b')
    await until('the stream is open', () => a.channels.hasRoom('b'))
    a.channels.send('b', new Uint8Array(1_000))
    await settle(2)
    expect(a.channels.hasRoom('b')).toBe(false)
    let accepted = 0
    while (a.channels.send('b', new Uint8Array(1_000))) accepted++
    expect(accepted).toBe(9)
    expect(rooms).toEqual([])
    for (const resume of paused) resume()
    await until('there is room', () => rooms.length > 0)
  })

  it('end the stream of a peer whose frames are too long, or not understood', async () => {
    const network = new MemoryNetwork()
    const a = await channelsOf(network, 'a')
    const b = await channelsOf(network, 'b', {
      onFrame: () => {
        throw new Error('nonsense')
      },
    })
    for (const bytes of [1, 1_001]) {
      const ends = b.log.length
      a.channels.send('b', new Uint8Array(bytes))
      await until('the stream ended', () => b.log.length > ends)
      expect(b.log.at(-1)).toBe('broken in a')
      clock.advance(1_000)
    }
  })

  it('open nothing once they have stopped', async () => {
    const network = new MemoryNetwork()
    const a = await channelsOf(network, 'a')
    const b = await channelsOf(network, 'b')
    a.channels.send('b', frame('1'))
    await until('it has arrived', () => b.log.length === 1)
    a.channels.stop()
    expect(a.channels.send('b', frame('2'))).toBe(false)
    await until('the peer sees the end', () => b.log.includes('broken in a'))
  })
})
