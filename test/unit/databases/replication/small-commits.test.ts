/** A small commit reaches a follower at once, and with a single request. */
import { expect, it, onTestFinished } from 'vitest'
import { FollowerMachine } from '../../../../src/databases/replication/core/follower-machine.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'
import { Fetcher } from '../../../../src/databases/replication/transfer/fetcher.ts'
import { ServedLink } from '../../../../src/databases/replication/transfer/served-link.ts'
import type { Peers } from '../../../../src/databases/replication/types.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { memoryStreamPair } from '../../../support/memory-byte-stream.ts'

function stateOf(log: string): State {
  const size = log.length
  const files = new Map([['a.duckdb.wal', { size, hashes: [hashOf(Buffer.from(log))] }]])
  const mark = { checkpoints: 1, logBytes: size }
  return {
    stamp: { identity: '7', epoch: 1, sequence: size, run: 'r', mark },
    description: { kind: 'duckdb', root: 'a.duckdb', tables: {}, strict: false, duckdb: '2.0.0' },
    files,
    digest: digestOf(files),
  }
}

it('rests only while commits come back to back, or nobody reads', () => {
  const machine = new FollowerMachine(0, null)
  machine.handleOpened(0, false)
  machine.handleRead(0)
  const rests = [90, 1, 90, 1, 1, 1, 1, 1, 90, 800, 800].map((freshMs, index) => {
    const askedMs = machine.nextDeadlineMs() ?? NaN
    const nowMs = askedMs + freshMs
    const state = { ...stateOf('x'.repeat(index + 1)), isEmpty: false, sharesFiles: true }
    machine.handleTimeout(askedMs)
    machine.handleAnswer(nowMs, { ...state, relation: 'follows', freshMs })
    machine.handleBuilt(nowMs, true)
    return (machine.nextDeadlineMs() ?? NaN) - nowMs
  })
  expect(rests).toEqual([0, 0, 0, 0, 200, 0, 200, 0, 0, 0, 200])
})

it.each([
  { pushed: 'one two', bandwidthBytes: null, requests: 0 },
  { pushed: 'one 2!!', bandwidthBytes: null, requests: 1 },
  { pushed: null, bandwidthBytes: null, requests: 1 },
  { pushed: 'one two', bandwidthBytes: 1e9, requests: 1 },
])('gets the end of the log: %o', async ({ pushed, bandwidthBytes, requests }) => {
  const clock = new VirtualClock()
  const traffic = { sentBytes: 0, receivedBytes: 0 }
  const state = stateOf('one two')
  const whole = Buffer.from('one two')
  let requested = 0
  const { a: near, b: far } = memoryStreamPair()
  const served = new ServedLink(far, {
    copyOf: () => ({
      traffic,
      answerState: () => Promise.resolve({ state, relation: 'follows', freshMs: 0 }),
      answerBlock: (question) => {
        if (!('id' in question))
          return Promise.resolve(pushed === null ? null : Buffer.from(pushed))
        requested++
        return Promise.resolve(whole)
      },
    }),
    onDropped: () => expect.unreachable(),
    clock,
  })
  onTestFinished(() => served.close())
  const source = {
    peerId: 's',
    name: 's',
    isUp: true,
    takesWrites: true,
    role: 'source',
    identity: '7',
    roundTripMs: 1,
  } as const
  const peers: Peers = {
    self: { peerId: 'f', name: 'f' },
    streams: { openDirect: () => Promise.resolve(near) },
    copies: () => [source],
    isOverloaded: () => false,
    sourceInUse: () => 's',
    mayTakeWrites: () => true,
    unfit: () => null,
    claimIfVacant: () => undefined,
  }
  const { signal } = served
  const fetcher = new Fetcher({ database: 'a', peers, bandwidthBytes, traffic, signal, clock })
  await fetcher.askState(source, { held: stateOf('one').stamp, holdMs: 0, missed: [] })
  const fetch = fetcher.blocksOf(state.stamp, source)
  const block = { file: 'a.duckdb.wal', index: 0, hash: hashOf(whole), length: whole.length }
  expect(await fetch({ ...block, start: Buffer.from('one') })).toEqual(whole)
  expect(requested).toBe(requests)
})
