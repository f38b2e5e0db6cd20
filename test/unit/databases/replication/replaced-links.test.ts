/** A follower leaves each connection of a removed key, whichever peer it leads to. */
import { expect, it, onTestFinished } from 'vitest'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'
import { Fetcher } from '../../../../src/databases/replication/transfer/fetcher.ts'
import { ServedLink } from '../../../../src/databases/replication/transfer/served-link.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import type { Peers } from '../../../../src/databases/replication/types.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { memoryStreamPair } from '../../../support/memory-byte-stream.ts'

const bytes = Buffer.from('one block')
const block = { file: 'a.duckdb', index: 0, hash: hashOf(bytes), length: bytes.length, start: null }
const files = new Map([[block.file, { size: block.length, hashes: [block.hash] }]])
const state: State = {
  stamp: { identity: '7', epoch: 1, sequence: 1, run: 'r', mark: { checkpoints: 1, logBytes: 0 } },
  description: { kind: 'duckdb', root: 'a.duckdb', tables: {}, strict: false, duckdb: '2.0.0' },
  files,
  digest: digestOf(files),
}
const copy = { isUp: true, identity: '7' }
const source = {
  ...copy,
  peerId: 'far',
  name: 'far',
  role: 'source',
  takesWrites: true,
  roundTripMs: 70,
} as const
const follower = {
  ...copy,
  peerId: 'near',
  name: 'near',
  role: 'follower',
  takesWrites: false,
  roundTripMs: 1,
} as const

it.each([
  { replaced: 'far', stillOpen: ['near', 'far'] },
  { replaced: 'near', stillOpen: ['far', 'near'] },
])('renews only its link to the $replaced peer', async ({ replaced, stillOpen }) => {
  const clock = new VirtualClock()
  const traffic = { sentBytes: 0, receivedBytes: 0 }
  const links: Array<{ peerId: string; served: ServedLink; replacement: AbortController }> = []
  const openDirect = (peerId: string) => {
    const { a, b } = memoryStreamPair()
    const served = new ServedLink(b, {
      copyOf: () => ({
        traffic,
        answerState: () => Promise.resolve({ state, relation: 'follows', freshMs: 0 }),
        answerBlock: () => Promise.resolve(bytes),
      }),
      onDropped: () => expect.unreachable(),
      clock,
    })
    onTestFinished(() => served.close())
    const replacement = new AbortController()
    links.push({ peerId, served, replacement })
    return Promise.resolve(Object.assign(a, { replaced: replacement.signal }))
  }
  const peers = {
    self: { peerId: 'self', name: 'self' },
    streams: { openDirect },
    copies: () => [source, follower],
  } as unknown as Peers
  const { signal } = new AbortController()
  const fetcher = new Fetcher({
    database: 'a',
    peers,
    bandwidthBytes: null,
    traffic,
    signal,
    clock,
  })
  const fetchState = async () => {
    await fetcher.askState(source, { held: null, holdMs: 0, missed: [] })
    expect(await fetcher.blocksOf(state.stamp, source)(block)).toEqual(bytes)
  }

  await fetchState()
  const old = links.find(({ peerId }) => peerId === replaced)!
  old.replacement.abort()
  await fetchState()
  await settle()
  expect(old.served.signal.aborted).toBe(true)
  const open = links.filter(({ served }) => !served.signal.aborted)
  expect([links.length, open.map(({ peerId }) => peerId)]).toEqual([3, stillOpen])
})
