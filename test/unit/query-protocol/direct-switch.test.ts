/** Queries, transactions and results while a direct stream takes over from one of libp2p. */
import { expect, it, vi } from 'vitest'
import type { ByteStream } from '../../../src/base/streams/streams.ts'
import { SilentPeers } from '../../../src/query-protocol/client/silent-peers.ts'
import { HEAVY_FRAMES } from '../../../src/query-protocol/limits.ts'
import type { TransactionStep } from '../../../src/query-protocol/wire/types.ts'
import { settle, VirtualClock } from '../../support/clock.ts'
import { memoryStreamPair } from '../../support/memory-byte-stream.ts'
import { batchesOf, createPlane, readAll, request, respond } from '../../support/query-plane.ts'

const BATCHES = 60

/** Direct streams open only after `connect`. An older server never moves a running result. */
function open(isOlder = false) {
  const gate = Promise.withResolvers<void>()
  const direct = { bytes: 0, streams: [] as ByteStream[] }
  const plane = createPlane(
    async ({ sql, transaction }, { signal }) => {
      if (transaction?.step !== 'begin')
        return respond(sql === 'large' ? batchesOf(BATCHES, 50_000) : batchesOf(1, 1))
      async function* untilAborted(): AsyncGenerator<never> {
        yield* await new Promise<[]>((resolve) => {
          signal.addEventListener('abort', () => resolve([]))
        })
      }
      return respond(untilAborted())
    },
    {
      stream: { windowBytes: 1 << 20 },
      client: {
        windowBytes: 200_000,
        openDirect: async (): Promise<ByteStream> => {
          await gate.promise
          const { a, b } = memoryStreamPair({ onDelivered: (bytes) => (direct.bytes += bytes) })
          plane.server.accept(Object.assign(b, { isAlone: !isOlder }))
          direct.streams.push(a)
          return Object.assign(a, { isAlone: true })
        },
      },
    },
  )
  const ask = (sql: string, transaction?: TransactionStep) =>
    plane.client.query('b', request({ sql, explain: true, ...(transaction && { transaction }) }))
  const connect = async (): Promise<void> => {
    gate.resolve()
    await settle()
  }
  return { ...plane, ask, connect, direct }
}

it('keeps a transaction on its stream, also after its end, while heavy traffic moves', async () => {
  const { ask, connect } = open()
  const [early, late] = ['a'.repeat(32), 'b'.repeat(32)] as const
  const begun = await ask('', { id: early, step: 'begin' })
  for (let count = 0; count < HEAVY_FRAMES; count++)
    expect((await ask('small')).transport).toBe('libp2p')
  await connect()
  expect((await ask('', { id: late, step: 'begin' })).transport).toBe('tls')
  expect((await ask('small', { id: late, step: 'statement' })).transport).toBe('tls')
  expect((await ask('small', { id: early, step: 'statement' })).transport).toBe('libp2p')
  await begun.batches[Symbol.asyncIterator]().return?.()
  expect((await ask('', { id: early, step: 'commit' })).transport).toBe('libp2p')
})

it('returns to libp2p when the direct stream breaks, and stays there under light traffic', async () => {
  const { ask, connect, direct, clock } = open()
  for (let count = 0; count < HEAVY_FRAMES; count++) await ask('small')
  await connect()
  direct.streams[0]?.abort(new Error('cut'))
  await settle()
  for (let count = 0; count < HEAVY_FRAMES; count++) {
    clock.advance(100)
    expect((await ask('small')).transport).toBe('libp2p')
  }
  expect(direct.streams).toHaveLength(1)
})

it.each([false, true])('keeps batches in order at any switch (older: %s)', async (isOlder) => {
  for (const at of [0, 10, 54, 55, 56, 57, 59]) {
    const { ask, connect, direct, server, streams, clock } = open(isOlder)
    const seen: unknown[] = []
    for await (const { bytes } of (await ask('large')).batches) {
      if (seen.push(bytes[0]) - 1 === at) await connect()
      if (seen.length !== at + 1) continue
      // The last batches on libp2p arrive later than the first on the direct stream.
      streams[1]?.pause()
      setTimeout(() => streams[1]?.resume(), 10)
    }
    expect(seen).toEqual([...Array(BATCHES).keys()])
    expect(direct.bytes > 1e6).toBe(!isOlder && at <= 10)
    await settle()
    clock.advance(60_000)
    direct.bytes = 0
    expect(await readAll(await ask('large'))).toHaveLength(BATCHES)
    expect([direct.bytes > 2.9e6, streams.length, streams[1]?.isClosed]).toEqual([true, 2, true])
    expect(server.counters().streamsMalformed).toBe(0)
  }
})

it('cancels a result that the server has moved before the client knows it', async () => {
  const { ask, connect, server, streams, direct } = open()
  for await (const { bytes } of (await ask('large')).batches) {
    if (bytes[0] === 9) {
      await settle()
      await connect()
      streams[1]?.pause()
    }
    await settle()
    if (bytes[0] === 12) break
  }
  streams[1]?.resume()
  await settle()
  expect(direct.bytes).toBeGreaterThan(50_000)
  expect([server.inFlight, server.counters().cancelled]).toEqual([0, 1])
})

it('stops the engine for a reader that rests, although batches travel in fragments', async () => {
  const counted = { pulled: 0, released: false }
  const { client } = createPlane(async () => respond(batchesOf(BATCHES, 100_000), counted), {
    client: { windowBytes: 64_000 },
  })
  const response = await client.query('b', request())
  await settle(500)
  expect(counted.pulled).toBe(2)
  expect(await readAll(response)).toHaveLength(BATCHES)
})

it('finishes a result that moves during a drain', async () => {
  const { ask, connect, server, direct } = open()
  const response = await ask('large')
  const drained = server.drain(10_000)
  await connect()
  expect(await readAll(response)).toHaveLength(BATCHES)
  expect(direct.bytes).toBeGreaterThan(1e6)
  await drained
})

it('takes a peer for silent only when the bytes ahead of its ping stop arriving', () => {
  const clock = new VirtualClock()
  const startedMs = clock.nowMs()
  const onSilent = vi.fn()
  new SilentPeers({
    ping: () => new Promise(() => undefined),
    latencyTo: () => 1,
    receivedBytes: () => 100 * Math.min(3_000, clock.nowMs() - startedMs),
    clock,
  }).watch('b', onSilent)
  clock.advance(3_000)
  expect(onSilent).not.toHaveBeenCalled()
  clock.advance(1_000)
  expect(onSilent).toHaveBeenCalledOnce()
})

it('gives a large request ahead of the ping time to arrive', () => {
  const [clock, onSilent] = [new VirtualClock(), vi.fn()]
  const ping = () => new Promise<never>(() => undefined)
  new SilentPeers({ ping, latencyTo: () => 1, unansweredBytes: () => 500_000, clock }).watch(
    'b',
    onSilent,
  )
  clock.advance(4_000)
  expect(onSilent).not.toHaveBeenCalled()
  clock.advance(1_000)
  expect(onSilent).toHaveBeenCalledOnce()
})
