import { describe, expect, it } from 'vitest'
import { RetryBudget } from '../../../../src/queries/routing/core/retry-budget.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { Waits } from '../../../../src/queries/placement/waits.ts'
import { NO_HINTS } from '../../../../src/sql/hints.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { testDatabases } from '../../../support/databases.ts'

function setUp() {
  const clock = new VirtualClock()
  clock.advance(10_000)
  const start = { epoch: 1 }
  const offers = [
    { name: 'shop', role: 'primary', engine: 'duckdb' },
    { name: 'copy', role: 'replica', engine: 'duckdb' },
  ] as const
  const { databases, setMember } = testDatabases({ clock })
  setMember('db2', offers, { datagramEpoch: 1 })
  const restart = (): void => {
    start.epoch = 2
    setMember('db2', offers, { datagramEpoch: 2 })
  }
  clock.advance(10_000)
  const wait = new Waits({ databases, retryBudget: new RetryBudget(), clock })
  const query = (
    database: string,
    access: 'read' | 'write',
    error: MeshError | null,
    { signal } = new AbortController(),
  ) => {
    let attempts = 0
    const request = { database, access, visited: [] }
    const deadlineMs = clock.nowMs() + 30_000
    const answer = wait.run(
      { request, hints: NO_HINTS, lacking: new Set(), signal, deadlineMs },
      () => {
        attempts++
        return start.epoch === 1 && error !== null
          ? Promise.reject(error)
          : Promise.resolve(`after ${attempts > 1 ? 'a wait' : 'none'}`)
      },
    )
    return answer.catch(({ code }: MeshError) => code)
  }
  return { clock, databases, restart, query }
}

const nobody = new MeshError('ERR_NO_HEALTHY_PEER', 'nobody', { details: { started: 'no' } })

describe('a query whose only copy restarts', () => {
  it('waits for the copy, and runs when it is back', async () => {
    const { clock, databases, restart, query } = setUp()
    databases.handleAway('db2', 60_000)
    const answers = [query('shop', 'write', nobody), query('copy', 'read', nobody)]
    await clock.pass(5_000)
    restart()
    await clock.pass(100)
    expect(await Promise.all(answers)).toEqual(['after a wait', 'after a wait'])
  })

  it('fails at its deadline, or when the copy does not return in time', async () => {
    const { clock, databases, query } = setUp()
    databases.handleAway('db2', 5_000)
    const answer = query('shop', 'read', nobody)
    await clock.pass(6_000)
    expect(await answer).toBe('ERR_NO_HEALTHY_PEER')
  })

  it('ends with its caller, before the pause is over', async () => {
    const { databases, restart, query } = setUp()
    databases.handleAway('db2', 60_000)
    const caller = new AbortController()
    const answer = query('shop', 'read', nobody, caller)
    await settle()
    restart()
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
    const { databases, query } = setUp()
    databases.handleAway('db2', 60_000)
    databases.handleAway('stranger', 60_000)
    expect(await query(database, access, error)).toBe(error.code)
  })
})
