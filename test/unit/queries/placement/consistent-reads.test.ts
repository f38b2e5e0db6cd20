import { describe, expect, it, vi } from 'vitest'
import { type ErrorCode, MeshError } from '../../../../src/base/errors.ts'
import { Gate } from '../../../../src/databases/copies/gate.ts'
import {
  atPrimary,
  type ReadAtCopy,
  withPermit,
} from '../../../../src/queries/placement/consistent-reads.ts'
import { TransactionReads } from '../../../../src/queries/placement/transaction-reads.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { request } from '../../../support/query-plane.ts'

const { signal } = new AbortController()
const BEHIND = {
  code: 'ERR_TOO_STALE',
  details: {
    database: 'shop',
    started: 'no',
    reason: 'position',
    copy: 'copy',
    consistency: 'strong',
  },
}
const errorOf = (code: ErrorCode, details = {}): MeshError =>
  new MeshError(code, 'refused', { details })
const lacking = errorOf('ERR_TOO_STALE', { reason: 'position', copy: 'copy' })

function readOf(database: object): ReadAtCopy {
  const progress = { handleMissed: vi.fn(), hasReached: (_: string, at: string) => at === '' }
  const reads = { progress, positions: { isSuperseded: () => false }, ...database }
  const gate = new Gate({ reads: reads as never, copyAt: () => null, clock: new VirtualClock() })
  return {
    database: { name: 'shop', isPrimaryAt: () => false, ...database, reads: { ...reads, gate } },
    peerId: 'copy',
    consistency: 'strong',
  } as unknown as ReadAtCopy
}

describe('a read at a replica', () => {
  const run = (required: string | null, after?: string, error?: unknown): Promise<unknown> =>
    withPermit(
      readOf({ knownRequiredAt: () => null, requiredAt: () => Promise.resolve(required) }),
      request(after === undefined ? {} : { after }),
      signal,
      (sent) => (error === undefined ? Promise.resolve(sent.after) : Promise.reject(error)),
    )

  it('runs at once if nothing is required', () => {
    const runs = vi.fn(() => Promise.resolve())
    void withPermit(readOf({ knownRequiredAt: () => '' }), request({}), signal, runs)
    expect(runs).toHaveBeenCalledOnce()
  })

  it.each([
    ['', undefined, undefined],
    ['', '7/1/0/9', '7/1/0/9'],
    ['7/2/0/5', undefined, '7/2/0/5'],
    ['7/2/0/5', '', '7/2/0/5'],
    ['7/2/0/5', '7/2/0/9', '7/2/0/9'],
  ])('carries the later of "%s" and its own %s', async (required, own, sent) => {
    expect(await run(required, own)).toBe(sent)
  })

  it('goes to the primary if the position is unknown, or on another timeline than its own', async () => {
    await expect(run(null)).rejects.toMatchObject(BEHIND)
    await expect(run('7/2/0/5', '7/1/0/9')).rejects.toMatchObject(BEHIND)
  })

  it("blames the consistency only for a refusal of another client's commit", async () => {
    for (const error of [lacking, errorOf('ERR_WRITE_LOST')]) {
      await expect(run('7/2/0/5', undefined, error)).rejects.toMatchObject(BEHIND)
      await expect(run('7/2/0/5', '7/2/0/9', error)).rejects.toBe(error)
    }
    for (const error of [errorOf('ERR_SQL'), { code: 'ERR_WRITE_LOST' }])
      await expect(run('7/2/0/5', undefined, error)).rejects.toBe(error)
  })
})

describe('a strong read at the primary', () => {
  const run = (isConfirmed: boolean | undefined, outcome: () => Promise<QueryResponse>) => {
    const confirmRead = isConfirmed === undefined ? undefined : () => Promise.resolve(isConfirmed)
    return atPrimary(readOf({ local: { engine: { confirmRead } } }), request({}), signal, outcome)
  }

  it('is answered only if no takeover can undo it, and is otherwise released', async () => {
    const release = vi.fn()
    const response = { batches: { [Symbol.asyncIterator]: () => ({ return: release }) } } as never
    const answer = (): Promise<QueryResponse> => Promise.resolve(response)
    for (const isConfirmed of [true, undefined])
      expect(await run(isConfirmed, answer)).toBe(response)
    expect(await atPrimary(readOf({ local: null }), request({}), signal, answer)).toBe(response)
    await expect(run(false, answer)).rejects.toMatchObject(BEHIND)
    expect(release).toHaveBeenCalledOnce()
  })

  it.each([
    ['ERR_SQL', false, 'ERR_TOO_STALE'],
    ['ERR_SQL', true, 'ERR_SQL'],
    ['ERR_SQL', undefined, 'ERR_SQL'],
    ['ERR_OVERLOADED', false, 'ERR_OVERLOADED'],
  ] as const)('with %s, confirmed: %s, fails with %s', async (thrown, isConfirmed, code) => {
    await expect(run(isConfirmed, () => Promise.reject(errorOf(thrown)))).rejects.toMatchObject({
      code,
    })
  })
})

describe('a statement of a read-only transaction', () => {
  function setUp(engine: string) {
    const copy = { isLevel: true }
    const requiredAt = vi.fn(() => Promise.resolve('7/1/0/9'))
    const reads = new TransactionReads(
      readOf({
        ...{ engineKindAt: () => engine, knownRequiredAt: () => null, requiredAt },
        ...{ reaches: () => Promise.resolve(copy.isLevel) },
      }),
    )
    const run = async (sql = 'SELECT 1', aborts = signal, fails = false) => {
      const permit = await reads.admit({ sql, timeoutMs: 0 } as QueryRequest, aborts)
      const answer = () =>
        fails ? Promise.reject(errorOf('ERR_SQL')) : Promise.resolve({} as never)
      await reads.run({ sql }, permit, answer)
    }
    return { copy, run, requiredAt }
  }
  const SNAPSHOT = 'set transaction isolation level repeatable read'

  it('fails if its copy does not catch up, except on DuckDB', async () => {
    const { copy, run } = setUp('postgres')
    copy.isLevel = false
    await expect(run()).rejects.toMatchObject(BEHIND)
    await expect(run('SELECT 1', AbortSignal.abort('cancelled'))).rejects.toBe('cancelled')
    const duckDb = setUp('duckdb')
    await duckDb.run()
    expect(duckDb.requiredAt).not.toHaveBeenCalled()
  })

  it.each([
    [3, [`-- ${SNAPSHOT}`, `${SNAPSHOT}; SELECT 1`, 'SELECT 1']],
    [1, [SNAPSHOT, '/* first */ SELECT 1', 'SELECT 2']],
    [2, [SNAPSHOT, 'SET LOCAL a.b = 1', 'SELECT 1', 'SELECT 2']],
    [3, [SNAPSHOT, 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'SELECT 1', 'SELECT 2']],
  ])('asks %i times for %j', async (questions, statements) => {
    const { run, requiredAt } = setUp('postgres')
    for (const sql of statements) await run(sql)
    expect(requiredAt).toHaveBeenCalledTimes(questions)
  })

  it('goes on asking if the server has refused the isolation', async () => {
    const { run, requiredAt } = setUp('postgres')
    await expect(run(SNAPSHOT, signal, true)).rejects.toMatchObject({ code: 'ERR_SQL' })
    for (const sql of ['SELECT 1', 'SELECT 2']) await run(sql)
    expect(requiredAt).toHaveBeenCalledTimes(2)
  })
})
