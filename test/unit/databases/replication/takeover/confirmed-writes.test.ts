import { describe, expect, it, vi } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import {
  confirmedResult,
  confirmedTransaction,
} from '../../../../../src/databases/replication/takeover/confirmed-writes.ts'
import { createRowsResult } from '../../../../../src/query-protocol/results/rows-result.ts'
import { settle } from '../../../../support/clock.ts'

const duplicate = new MeshError('ERR_SQL', 'duplicate key')
const fails = (): Promise<never> => Promise.reject(duplicate)
const answers = () => Promise.resolve(createRowsResult([], []))

function setUp(execute: () => Promise<unknown>, unconfirmed = 0) {
  const round = Promise.withResolvers<void>()
  const caller = new AbortController()
  const transaction = { execute, commit: fails, rollback: vi.fn(() => Promise.resolve()) }
  const primary = {
    engine: { execute, begin: () => Promise.resolve(transaction) },
    lease: {
      admit: () => Promise.resolve(),
      confirmWrite: () => round.promise,
      handleError: () => undefined,
    },
    gate: { unconfirmed, doubt: null },
  } as unknown as Parameters<typeof confirmedResult>[0]
  const { signal } = caller
  const request = { sql: 'INSERT', parameters: [], isWrite: true, signal }
  const begin = () => confirmedTransaction(primary, { access: 'write', signal })
  const run = {
    single: () => confirmedResult(primary, request),
    statement: async () => await (await begin()).execute(request),
    commit: async () => await (await begin()).commit(),
  }
  const start = async (kind: keyof typeof run) => {
    const seen = { outcome: 'pending' }
    run[kind]().then(
      () => (seen.outcome = 'ok'),
      (error: MeshError) => (seen.outcome = error.code),
    )
    await settle(3)
    return seen
  }
  return { round, caller, start, primary, transaction }
}

describe('what may show an unconfirmed commit', () => {
  describe.each([
    ['the error of a single write', 'single', fails, 'ERR_SQL', 'ERR_NOT_PRIMARY'],
    ['the error of a statement', 'statement', fails, 'ERR_SQL', 'ERR_TRANSACTION_LOST'],
    ['the error of a commit', 'commit', fails, 'ERR_SQL', 'ERR_TRANSACTION_LOST'],
    ['the first result of a transaction', 'statement', answers, 'ok', 'ERR_TRANSACTION_LOST'],
  ] as const)('%s', (_name, kind, execute, shown, refusal) => {
    it('waits for the confirmation', async () => {
      const { round, start } = setUp(execute, 1)
      const seen = await start(kind)
      expect(seen.outcome).toBe('pending')
      round.resolve()
      await settle(3)
      expect(seen.outcome).toBe(shown)
    })

    it('is withheld without one', async () => {
      const { round, start } = setUp(execute, 1)
      const seen = await start(kind)
      round.reject(new MeshError('ERR_QUERY_AMBIGUOUS', 'not confirmed'))
      await settle(3)
      expect(seen.outcome).toBe(refusal)
    })
  })

  it('rolls back at once, because its transaction may prevent a checkpoint', async () => {
    const { start, primary, transaction } = setUp(answers, 1)
    const confirmWrite = vi.fn(() => Promise.reject(new Error('not confirmed')))
    primary.lease.confirmWrite = confirmWrite
    expect((await start('statement')).outcome).toBe('ERR_TRANSACTION_LOST')
    expect([confirmWrite.mock.calls, transaction.rollback.mock.calls]).toEqual([[[true]], [[]]])
  })

  it('ends at a cancel, because nothing was kept', async () => {
    const { caller, start } = setUp(fails)
    const seen = await start('single')
    caller.abort()
    await settle(3)
    expect(seen.outcome).toBe('ERR_QUERY_CANCELLED')
  })

  it('includes the snapshot after a write whose outcome is unknown, until one is confirmed', async () => {
    const { round, start, primary } = setUp(answers)
    round.reject(new MeshError('ERR_QUERY_AMBIGUOUS', 'not confirmed'))
    expect((await start('single')).outcome).toBe('ERR_QUERY_AMBIGUOUS')
    expect((await start('statement')).outcome).toBe('ERR_TRANSACTION_LOST')
    primary.lease.confirmWrite = () => Promise.resolve()
    await start('single')
    expect(primary.gate).toEqual({ unconfirmed: 0, doubt: null })
  })

  it('does not delay a transaction whose snapshot is confirmed', async () => {
    expect((await setUp(answers).start('statement')).outcome).toBe('ok')
  })
})
