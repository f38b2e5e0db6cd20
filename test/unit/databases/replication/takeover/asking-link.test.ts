/** The asking end of a link between copies. */
import { expect, it } from 'vitest'
import { SyncLink } from '../../../../../src/databases/replication/takeover/sync-link.ts'
import { failure, fake, hangs } from '../../../../support/drivers.ts'
import { A } from './core/fixtures.ts'
import { FakeMesh } from './fake-mesh.ts'

const POLL = { type: 'poll', database: 'shop' } as const
const RIVAL = { type: 'rival', epoch: 1, sequence: 1, capacity: 1, roundTripMs: 1 } as const

function setUp() {
  const mesh = new FakeMesh(A)
  return { mesh, clock: mesh.clock, link: new SyncLink('b', fake(mesh)) }
}

it('asks all questions on one stream, which counts as replication', async () => {
  const { mesh, clock, link } = setUp()
  const { openDirect } = mesh.streams
  const assigned: string[] = []
  const meter = { assign: (...labels: string[]) => assigned.push(...labels) }
  mesh.streams.openDirect = async (peerId) => Object.assign(await openDirect(peerId), { meter })
  mesh.answer = () => Promise.resolve(RIVAL)
  expect([await link.ask(POLL), await link.ask(POLL)]).toEqual([RIVAL, RIVAL])
  expect([assigned, clock.pending]).toEqual([['replication', 'shop'], 0])
})

it.each(['connect', 'answer'])('waits 2 s for a peer that does not %s', async (step) => {
  const { mesh, clock, link } = setUp()
  if (step === 'connect') mesh.streams.openDirect = hangs
  expect(await clock.timed(link.ask(POLL))).toEqual(failure(2_000, /has not answered/))
})

it('closes at a refusal, and keeps the start of its reason', async () => {
  const { mesh, clock, link } = setUp()
  mesh.answer = () => Promise.reject(new Error('x'.repeat(3_000)))
  await expect(link.ask(POLL)).rejects.toThrow(/^x{2000}$/)
  link.close()
  expect(await clock.timed(link.ask(POLL))).toEqual(failure(0, /^x+$/))
  expect(mesh.openStreams).toBe(0)
})

it('ends a stream that opens after the link was closed', async () => {
  const { mesh, clock, link } = setUp()
  const asking = link.ask(POLL)
  link.close()
  expect(await clock.timed(asking)).toEqual(failure(0, /connection has ended/))
  await clock.pass(0)
  expect(mesh.openStreams).toBe(0)
})
