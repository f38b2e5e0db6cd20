import { expect, it } from 'vitest'
import { Branch } from '../../../../src/queries/two-phase/branch.ts'
import type { QueryContext } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest, TransactionStep } from '../../../../src/query-protocol/wire/types.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { request } from '../../../support/query-plane.ts'

const ID = 'a'.repeat(12)
const REGISTER = { decider: 'vault', identity: ID, key: `peer.${ID}`, version: 1 }
const CLIENT = { kind: 'local-client' } as const

/** A branch whose begin is answered with an offer. Its other steps end, unless `isSilent`. */
function setUp(offer: object, isSilent = false) {
  const clock = new VirtualClock()
  const lease = Promise.withResolvers<IteratorResult<never>>()
  const sent: Array<[QueryRequest, TransactionStep, QueryContext]> = []
  const handleStep = (...given: (typeof sent)[number]): Promise<unknown> => {
    const isBegin = sent.push(given) === 1
    const next = () => (isBegin ? lease.promise : Promise.resolve({ done: true }))
    const answer = {
      header: Buffer.from(JSON.stringify(offer)),
      batches: { [Symbol.asyncIterator]: () => ({ next }) },
      trailer: () => null,
    }
    return isSilent && !isBegin ? new Promise(() => undefined) : Promise.resolve(answer)
  }
  const deps = { clock, queries: { service: { handleStep } } } as never
  const branch = new Branch(
    deps,
    request({ database: 'vault', sql: 'BEGIN', access: 'write' }),
    CLIENT,
  )
  return { branch, clock, lease, sent, begin: () => branch.begin(null, () => undefined) }
}

it.each(['commit', 'close'] as const)(
  "sends its steps with the client's rights, up to its %s",
  async (end) => {
    const { branch, sent, begin } = setUp({ store: 's1' })
    expect(branch.isOpen).toBe(false)
    await begin()
    await branch.prepare('name')
    await branch[end]()
    const last = end === 'close' ? 'rollback' : end
    expect(
      sent.map(([{ sql, parameters }, { step, scope }]) => [sql, step, scope, ...parameters]),
    ).toEqual([
      ['BEGIN', 'begin', 'part'],
      ['PREPARE', 'prepare', undefined, 'name'],
      [last.toUpperCase(), last, undefined],
    ])
    expect(sent.map(([, , { remote }]) => [remote.kind, remote === CLIENT])).toEqual(
      Array(3).fill([CLIENT.kind, false]),
    )
    expect([branch.isOpen, branch.position, sent[0]?.[2].signal.aborted]).toEqual([
      false,
      null,
      true,
    ])
  },
)

it('is closed when its begin has ended', async () => {
  const { branch, lease, begin } = setUp(REGISTER)
  await begin()
  lease.resolve({ done: true, value: undefined })
  await settle(1)
  expect([branch.isOpen, branch.register]).toEqual([false, REGISTER])
})

it.each([{ store: 'a b' }, { decider: 'vault' }, { ...REGISTER, decider: 'other' }])(
  'refuses the offer %j',
  async (offer) => {
    await expect(setUp(offer).begin()).rejects.toMatchObject({ code: 'ERR_PROTOCOL' })
  },
)

it('leaves the outcome of a silent commit open, but not that of a silent prepare', async () => {
  const { branch, clock, begin } = setUp({ store: 's1' }, true)
  await begin()
  const outcomes = Promise.allSettled([branch.prepare('name'), branch.commit()])
  clock.advance(20_000)
  expect(await outcomes).toMatchObject([
    { reason: { code: 'ERR_TRANSACTION_LOST' } },
    { reason: { code: 'ERR_QUERY_AMBIGUOUS' } },
  ])
  const bug = new TypeError('a bug')
  expect(branch.named(bug)).toBe(bug)
})
