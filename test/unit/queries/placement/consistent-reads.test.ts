import { describe, expect, it, vi } from 'vitest'
import { type ErrorCode, MeshError } from '../../../../src/base/errors.ts'
import {
  atPrimary,
  type ReadAtCopy,
  TransactionReads,
  withPosition,
} from '../../../../src/queries/placement/consistent-reads.ts'
import { ANSWER_MS } from '../../../../src/queries/placement/waits.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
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
  return {
    database: {
      name: 'shop',
      ...database,
      reads: { progress: { handleMissed: vi.fn() }, ...database },
    },
    peerId: 'copy',
    consistency: 'strong',
  } as unknown as ReadAtCopy
}

describe('a read at a replica', () => {
  const run = (required: string | null, after?: string, error?: unknown): Promise<unknown> =>
    withPosition(
      readOf({ knownRequiredAt: () => null, requiredAt: () => Promise.resolve(required) }),
      request(after === undefined ? {} : { after }),
      signal,
      (sent) => (error === undefined ? Promise.resolve(sent.after) : Promise.reject(error)),
    )

  it('runs at once if nothing is required', () => {
    const runs = vi.fn(() => Promise.resolve())
    void withPosition(readOf({ knownRequiredAt: () => '' }), request({}), signal, runs)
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
    const copy = { required: null as string | null, isReadable: true }
    const untilReadableAt = vi.fn(() => Promise.resolve(copy.isReadable))
    const reads = new TransactionReads(
      readOf({ engineKindAt: () => engine, knownRequiredAt: () => copy.required, untilReadableAt }),
      {},
    )
    const admit = (sql = 'SELECT 1', aborts = signal) =>
      reads.admit({ sql, timeoutMs: 9_000 } as QueryRequest, aborts)
    return { copy, admit, untilReadableAt }
  }
  const SNAPSHOT = 'set transaction isolation level repeatable read'

  it('waits for its copy each time, except on DuckDB', async () => {
    const { copy, admit, untilReadableAt } = setUp('postgres')
    for (const sql of [`-- ${SNAPSHOT}`, `${SNAPSHOT}; SELECT 1`, 'SELECT 1']) await admit(sql)
    expect(untilReadableAt.mock.calls).toEqual(
      Array(3).fill(['copy', 'strong', { withinMs: 9_000 - ANSWER_MS, signal }]),
    )
    copy.isReadable = false
    await expect(admit()).rejects.toMatchObject(BEHIND)
    await expect(admit('SELECT 1', AbortSignal.abort('cancelled'))).rejects.toBe('cancelled')
    expect(setUp('duckdb').admit()).toBeNull()
  })

  it.each(['', null])(
    'waits only until it has its snapshot, with the position %j',
    async (required) => {
      const { copy, admit } = setUp('postgres')
      expect(admit(SNAPSHOT)).toBeNull()
      copy.required = required
      const first = admit()
      expect(first === null).toBe(required === '')
      await first
      copy.required = null
      expect(admit()).toBeNull()
    },
  )
})
