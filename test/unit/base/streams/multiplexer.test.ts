import { describe, expect, it, vi } from 'vitest'
import { ByteWriter } from '../../../../src/base/byte-writer.ts'
import {
  FrameKind,
  WINDOW_BYTES,
  writeHead,
} from '../../../../src/base/streams/multiplexer/frames.ts'
import { Multiplexer } from '../../../../src/base/streams/multiplexer/multiplexer.ts'
import type { ByteStream } from '../../../../src/base/streams/streams.ts'
import { byteStreamContract } from '../../../support/contracts/byte-stream.ts'
import { settle } from '../../../support/clock.ts'
import { type MemoryStreamOptions, memoryStreamPair } from '../../../support/memory-byte-stream.ts'

function connect(options: MemoryStreamOptions = {}) {
  const carrier = memoryStreamPair(options)
  const accepted: ByteStream[] = []
  const near = new Multiplexer(carrier.a)
  new Multiplexer(carrier.b, (stream) => accepted.push(stream))
  const pair = async () => {
    const a = near.open()
    await settle()
    return { a, b: accepted.at(-1) as ByteStream }
  }
  return { carrier, near, accepted, pair }
}

function textOf(stream: ByteStream): () => string {
  let text = ''
  stream.onBytes((bytes) => (text += Buffer.from(bytes).toString()))
  return () => text
}

const closed = (stream: ByteStream) =>
  new Promise<Error | null>((resolve) => stream.onClose(resolve))

byteStreamContract('a substream of a multiplexer', async () => ({
  ...(await connect().pair()),
  stop: () => Promise.resolve(),
}))

describe('a multiplexer', () => {
  it.each([1, 5, 1_000])('keeps streams apart that arrive in pieces of %i', async (pieceBytes) => {
    const { pair } = connect({ pieceBytes })
    const [one, two] = [await pair(), await pair()]
    const texts = [textOf(one.b), textOf(two.b), textOf(two.a)]
    one.a.send(Buffer.from('first '))
    two.a.send(Buffer.from('other'))
    one.a.send(Buffer.from('stream'))
    two.b.send(Buffer.from('back'))
    await settle()
    expect(texts.map((text) => text())).toEqual(['first stream', 'other', 'back'])
  })

  it('sends what all streams have in a turn at once', async () => {
    const { pair, carrier } = connect()
    const pairs = [await pair(), await pair(), await pair()]
    const before = carrier.a.sends
    for (const { a } of pairs) a.send(Buffer.from('select 1'))
    await settle()
    expect(carrier.a.sends - before).toBe(1)
  })

  it('lets one stream pass while the reader of another pauses', async () => {
    const { pair } = connect()
    const [stuck, free] = [await pair(), await pair()]
    const text = textOf(free.b)
    expect(stuck.a.send(Buffer.alloc(3 * WINDOW_BYTES))).toBe(false)
    await settle()
    free.a.send(Buffer.from('still here'))
    await vi.waitFor(() => expect(text()).toBe('still here'))
  })

  it('lets a small answer overtake a large one on a full carrier', async () => {
    const { pair, carrier } = connect({ windowBytes: 1_000 })
    const [large, small] = [await pair(), await pair()]
    let largeBytes = 0
    large.b.onBytes((bytes) => (largeBytes += bytes.length))
    const ahead = new Promise((resolve) => small.b.onBytes(() => resolve(largeBytes)))
    carrier.b.pause()
    large.a.send(Buffer.alloc(WINDOW_BYTES))
    small.a.send(Buffer.of(1))
    await settle()
    carrier.b.resume()
    expect(await ahead).toBeLessThan(WINDOW_BYTES / 8)
  })

  it('gives large senders turns, and the carrier little at a time', async () => {
    const { near, accepted, carrier } = connect({ windowBytes: 1_000 })
    const senders = Array.from({ length: 200 }, () => near.open())
    await settle()
    const received = accepted.map(() => 0)
    const leastAtFirstEnd = new Promise<number>((resolve) => {
      for (const [at, stream] of accepted.entries())
        stream.onBytes(({ length }) => {
          received[at] = (received[at] as number) + length
          if (received[at] === 256 << 10) resolve(Math.min(...received))
        })
    })
    const bytes = Buffer.alloc(256 << 10)
    for (const sender of senders) sender.send(bytes)
    expect(await leastAtFirstEnd).toBeGreaterThanOrEqual(128 << 10)
    expect(carrier.b.unreadBytesMax).toBeLessThan(256 << 10)
  })

  it('ends only the aborted stream, and the carrier after the last', async () => {
    const { pair, carrier, near } = connect()
    const [one, two] = [await pair(), await pair()]
    const text = textOf(two.b)
    one.a.abort(new Error('enough'))
    expect(await closed(one.b)).toBeInstanceOf(Error)
    two.a.send(Buffer.from('on'))
    await settle()
    expect([text(), carrier.a.isClosed]).toEqual(['on', false])
    two.b.abort(new Error('enough'))
    await vi.waitFor(() => expect(carrier.a.isClosed).toBe(true))
    expect(near.takesMore).toBe(false)
    expect(await closed(near.open())).toBeInstanceOf(Error)
  })

  it('ends all streams on both sides when the carrier breaks', async () => {
    const { pair, carrier } = connect()
    const ends = [await pair(), await pair()].flatMap(({ a, b }) => [closed(a), closed(b)])
    carrier.a.abort(new Error('cut'))
    for (const end of await Promise.all(ends)) expect(end?.message).toContain('cut')
  })

  it('takes no more streams after one was given up in silence, until the peer is heard', async () => {
    const { pair, near } = connect()
    const [one, two] = [await pair(), await pair()]
    expect(near.takesMore).toBe(true)
    one.a.abort(new Error('no answer'))
    expect(near.takesMore).toBe(false)
    two.b.send(Buffer.of(1))
    await settle()
    expect(near.takesMore).toBe(true)
  })

  it.each<[string, ReadonlyArray<readonly [number, number, number]>]>([
    ['a frame of kind 9', [[9, 1, 0]]],
    ['an opening of substream 1', [[FrameKind.open, 1, 0]]],
    ['data without credit', [[FrameKind.data, 1, WINDOW_BYTES + 1]]],
    [
      'data without credit',
      [
        [FrameKind.end, 1, 0],
        [FrameKind.data, 1, 1],
      ],
    ],
  ])('resets the carrier of a peer that sends %s', async (what, heads) => {
    const { pair, carrier } = connect()
    const { b } = await pair()
    const frames = new ByteWriter(64)
    for (const [kind, id, bytes] of heads) {
      writeHead(frames, kind, id, bytes)
      frames.append(Buffer.alloc(bytes))
    }
    carrier.a.send(frames.take())
    expect(await closed(b)).toMatchObject({
      code: 'ERR_PROTOCOL',
      message: `the peer sent ${what} on a multiplexed stream`,
    })
    expect(carrier.a.isClosed).toBe(true)
  })

  it('counts the bytes of each stream for its database', async () => {
    const { pair, carrier } = connect()
    const weigh = vi.fn()
    Object.assign(carrier.a, { meter: { weigh } })
    const { a, b } = await pair()
    a.meter?.assign('queries', 'sales')
    a.send(Buffer.alloc(10))
    b.send(Buffer.alloc(300))
    await settle()
    expect(weigh.mock.calls).toEqual([
      ['sales', 0, 10],
      ['sales', 1, 300],
    ])
  })
})
