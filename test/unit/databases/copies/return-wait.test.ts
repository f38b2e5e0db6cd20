import { describe, expect, it } from 'vitest'
import { RetryBudget } from '../../../../src/queries/routing/core/retry-budget.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { ReturningPeers } from '../../../../src/databases/copies/returning.ts'
import { ReturnWait } from '../../../../src/databases/copies/return-wait.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { createTestRecord } from '../../../support/member-records.ts'

function setUp() {
  const clock = new VirtualClock()
  clock.advance(10_000)
  const start = { epoch: 1 }
  const offers = [
    { name: 'shop', role: 'primary', engine: 'duckdb' },
    { name: 'copy', role: 'replica', engine: 'duckdb' },
  ] as const
  const returning = new ReturningPeers({
    selfState: () => 'alive',
    member: (peerId) =>
      peerId === 'db2'
        ? {
            signed: {
              record: createTestRecord('db2', { databases: offers, datagramEpoch: start.epoch }),
              envelope: new Uint8Array(),
            },
          }
        : undefined,
    isServed: () => false,
    clock,
  })
  clock.advance(10_000)
  const wait = new ReturnWait({ returning, retryBudget: new RetryBudget(), clock })
  const query = (
    database: string,
    access: 'read' | 'write',
    error: MeshError | null,
    { signal } = new AbortController(),
  ) => {
    let attempts = 0
    const request = { database, access, visited: [] }
    const deadlineMs = clock.nowMs() + 30_000
    const answer = wait.run({ request, signal, deadlineMs }, () => {
      attempts++
      return start.epoch === 1 && error !== null
        ? Promise.reject(error)
        : Promise.resolve(`after ${attempts > 1 ? 'a wait' : 'none'}`)
    })
    return answer.catch(({ code }: MeshError) => code)
  }
  return { clock, returning, start, query }
}

const nobody = new MeshError('ERR_NO_HEALTHY_PEER', 'nobody', { details: { started: 'no' } })

describe('a query whose only copy restarts', () => {
  it('waits for the copy, and runs when it is back', async () => {
    const { clock, returning, start, query } = setUp()
    returning.handleAway('db2', 60_000)
    const answers = [query('shop', 'write', nobody), query('copy', 'read', nobody)]
    await clock.pass(5_000)
    start.epoch = 2
    await clock.pass(100)
    expect(await Promise.all(answers)).toEqual(['after a wait', 'after a wait'])
  })

  it('fails at its deadline, or when the copy does not return in time', async () => {
    const { clock, returning, query } = setUp()
    returning.handleAway('db2', 5_000)
    const answer = query('shop', 'read', nobody)
    await clock.pass(6_000)
    expect(await answer).toBe('ERR_NO_HEALTHY_PEER')
  })

  it('ends with its caller, before the pause is over', async () => {
    const { returning, start, query } = setUp()
    returning.handleAway('db2', 60_000)
    const caller = new AbortController()
    const answer = query('shop', 'read', nobody, caller)
    await settle()
    start.epoch = 2
    caller.abort()
    expect(await answer).toBe('ERR_NO_HEALTHY_PEER')
  })

  it.each([
    ['no copy restarts', 'other', 'read', nobody],
    ['only a replica restarts, which takes no writes', 'copy', 'write', nobody],
    [
      'it may have started',
      'shop',
      'write',
      new MeshError('ERR_NO_HEALTHY_PEER', 'broken', { details: { started: 'unknown' } }),
    ],
    ['the statement is wrong', 'shop', 'read', new MeshError('ERR_SQL', 'wrong')],
  ] as const)('fails at once when %s', async (_when, database, access, error) => {
    const { returning, query } = setUp()
    returning.handleAway('db2', 60_000)
    returning.handleAway('stranger', 60_000)
    expect(await query(database, access, error)).toBe(error.code)
  })
})
