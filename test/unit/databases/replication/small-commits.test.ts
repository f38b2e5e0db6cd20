/** A small commit reaches a follower at once, and with a single request. */
import { expect, it, onTestFinished } from 'vitest'
import { Changes } from '../../../../src/base/time/changes.ts'
import { FollowerMachine } from '../../../../src/databases/replication/core/follower-machine.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'
import { Fetcher } from '../../../../src/databases/replication/transfer/fetcher.ts'
import { ServedLink } from '../../../../src/databases/replication/transfer/served-link.ts'
import type { Peers, Publisher } from '../../../../src/databases/replication/types.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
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

function follow(bandwidthBytes: number | null, publisher: Publisher, clock = new VirtualClock()) {
  const traffic = { sentBytes: 0, receivedBytes: 0 }
  const { a: near, b: far } = memoryStreamPair()
  const served = new ServedLink(far, {
    copyOf: () => ({ traffic, ...publisher }),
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
    roundTripMs: 70,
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
  return { fetcher, source }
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
  const state = stateOf('one two')
  const whole = Buffer.from('one two')
  let requested = 0
  const { fetcher, source } = follow(bandwidthBytes, {
    answerState: () => Promise.resolve({ state, relation: 'follows', freshMs: 0 }),
    answerBlock: (question) => {
      if (!('id' in question)) return Promise.resolve(pushed === null ? null : Buffer.from(pushed))
      requested++
      return Promise.resolve(whole)
    },
  })
  await fetcher.askState(source, { held: stateOf('one').stamp, holdMs: 0, missed: [] })
  const fetch = fetcher.blocksOf(state.stamp, source)
  const block = { file: 'a.duckdb.wal', index: 0, hash: hashOf(whole), length: whole.length }
  expect(await fetch({ ...block, start: Buffer.from('one') })).toEqual(whole)
  expect(requested).toBe(requests)
})

it('gets the commits of a far source while it builds, and knows how old they are', async () => {
  const clock = new VirtualClock()
  const commits = new Changes(clock)
  let log = 'a'
  const publisher: Publisher = {
    answerState: async ({ held, holdMs }, signal) => {
      const askedMs = clock.nowMs()
      await commits.until(() => held?.sequence !== log.length, holdMs, signal)
      return { state: stateOf(log), relation: 'follows', freshMs: clock.nowMs() - askedMs }
    },
    answerBlock: (question) => Promise.resolve('id' in question ? null : Buffer.from(log)),
  }
  const { fetcher, source } = follow(null, publisher, clock)
  const ask = (held: string, holdMs: number) =>
    fetcher.askState(source, { held: stateOf(held).stamp, holdMs, missed: [] }, true)
  await ask('', 0)
  const first = ask('a', 900)
  for (const commit of ['b', 'c', 'd']) {
    await settle()
    clock.advance(10)
    log += commit
    commits.notify()
  }
  await settle()
  clock.advance(50)
  expect((await first).state).toEqual(stateOf('ab'))
  const { state, freshMs, queuedMs = 0 } = await ask('ab', 900)
  expect([state, queuedMs + freshMs]).toEqual([stateOf('abcd'), -50])
  const block = { file: 'a.duckdb.wal', index: 0, hash: hashOf(Buffer.from(log)), length: 4 }
  const fetch = fetcher.blocksOf(state.stamp, source)
  expect(await fetch({ ...block, start: Buffer.from('ab') })).toEqual(Buffer.from(log))
  // After a failed build, the request does not wait behind those that the source holds.
  expect((await ask('ab', 0)).state).toEqual(state)
})

it('counts the age of a state that came before its request', () => {
  const machine = new FollowerMachine(0, null)
  machine.handleOpened(0, false)
  machine.handleTimeout(100)
  const state = { ...stateOf('a'), isEmpty: false, sharesFiles: true }
  machine.handleAnswer(100, { ...state, relation: 'follows', freshMs: 10, queuedMs: -60 })
  machine.handleBuilt(100, true)
  expect(machine.stalenessMs(100)).toBe(50)
})
