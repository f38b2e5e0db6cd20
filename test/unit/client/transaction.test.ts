import { expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { runTransaction } from '../../../src/client/transaction.ts'
import type { Transaction, TransactionOptions } from '../../../src/client/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { encodeColumnsHeader } from '../../../src/query-protocol/results/columns-format.ts'
import { collect } from '../../support/collect.ts'
import { respond } from '../../support/query-plane.ts'

async function sentBy(options: TransactionOptions): Promise<string[]> {
  const sent: string[] = []
  const send = ({ sql, transaction }: QueryRequest): ReturnType<typeof answer> => {
    sent.push(sql)
    return answer(transaction?.step === 'begin')
  }
  await runTransaction(send, 'bank', async (tx) => void (await tx.query('SELECT 1')), options)
  return sent
}

/** The answer to a begin stays open until its reader leaves. */
async function answer(isBegin: boolean): Promise<ReturnType<typeof respond>> {
  if (!isBegin) return { ...respond([]), format: 'columns', header: encodeColumnsHeader([]) }
  const left = Promise.withResolvers<{ done: true; value: undefined }>()
  const over = { done: true, value: undefined } as const
  const batches = {
    next: () => left.promise,
    return: () => {
      left.resolve(over)
      return Promise.resolve(over)
    },
  }
  return { ...respond([]), batches: { [Symbol.asyncIterator]: () => batches } }
}

it('a transaction sets its isolation level before anything else', async () => {
  expect(await sentBy({ isolation: 'repeatable read' })).toEqual([
    'BEGIN',
    'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ',
    'SELECT 1',
    'COMMIT',
  ])
  expect(await sentBy({ readOnly: true })).toEqual(['BEGIN READ ONLY', 'SELECT 1', 'COMMIT'])
  await expect(sentBy({ isolation: 'none' as 'serializable' })).rejects.toMatchObject({
    code: 'ERR_OPTION_INVALID',
  })
})

it('a transaction reads the answer to its rollback, which ends that query', async () => {
  const rollback = { pulled: 0, released: false }
  const send = ({ transaction }: QueryRequest): ReturnType<typeof answer> =>
    transaction?.step === 'rollback'
      ? Promise.resolve(respond([], rollback))
      : answer(transaction?.step === 'begin')
  const failure = new Error('the program has failed')
  await expect(runTransaction(send, 'bank', () => Promise.reject(failure))).rejects.toBe(failure)
  expect(rollback.released).toBe(true)
})

it('a transaction is not committed after a stopped SELECT, which may have written', async () => {
  const steps: unknown[] = []
  const send = ({ transaction }: QueryRequest): ReturnType<typeof answer> => {
    steps.push(transaction?.step)
    return transaction?.step === 'statement'
      ? Promise.reject(new MeshError('ERR_QUERY_TIMEOUT', 'too late'))
      : answer(transaction?.step === 'begin')
  }
  await expect(
    runTransaction(send, 'bank', (tx) => tx.query('SELECT pay(30)').catch(() => null)),
  ).rejects.toMatchObject({ code: 'ERR_TRANSACTION_ABORTED' })
  expect(steps).toEqual(['begin', 'statement', 'rollback'])
})

it('a commit waits for the statements that the program has not awaited', async () => {
  const answered: string[] = []
  const send = async ({ sql, transaction }: QueryRequest): ReturnType<typeof answer> => {
    if (transaction?.step === 'statement') await new Promise(setImmediate)
    answered.push(sql)
    return await answer(transaction?.step === 'begin')
  }
  await runTransaction(send, 'bank', (tx) => {
    for (const table of ['a', 'b']) void tx.query(`DELETE FROM ${table}`)
    return Promise.resolve()
  })
  expect(answered).toEqual(['BEGIN', 'DELETE FROM a', 'DELETE FROM b', 'COMMIT'])
})

it('a transaction is not committed if a statement fails after its function has returned', async () => {
  const steps: unknown[] = []
  const busy = new MeshError('ERR_TRANSACTION_BUSY', 'another statement is running')
  const send = async ({ sql, transaction }: QueryRequest): ReturnType<typeof answer> => {
    steps.push(transaction?.step)
    if (sql === 'DELETE FROM b') throw busy
    return await answer(transaction?.step === 'begin')
  }
  const outcome = runTransaction(send, 'bank', (tx) => {
    for (const table of ['a', 'b']) tx.query(`DELETE FROM ${table}`).catch(() => null)
    return Promise.resolve()
  })
  await expect(outcome).rejects.toMatchObject({ code: 'ERR_TRANSACTION_BUSY' })
  expect(steps).toEqual(['begin', 'statement', 'statement', 'rollback'])
})

it.each([
  [['SAVEPOINT a', 'DELETE FROM t', 'ROLLBACK TO a', 'SAVEPOINT b'], 'COMMIT'],
  [['DELETE FROM t', 'SAVEPOINT a', 'ROLLBACK TO a'], 'ROLLBACK'],
])('only an earlier savepoint undoes a stopped write: %j ends with %s', async (statements, end) => {
  const sent: string[] = []
  const send = async ({ sql, transaction }: QueryRequest): ReturnType<typeof answer> => {
    sent.push(sql)
    if (sql === 'DELETE FROM t') throw new MeshError('ERR_QUERY_TIMEOUT', 'too late')
    if (sql === 'ROLLBACK TO a' && !sent.includes('SAVEPOINT a'))
      throw new MeshError('ERR_SQL', 'no such savepoint')
    return await answer(transaction?.step === 'begin')
  }
  await Promise.allSettled([
    runTransaction(send, 'bank', async (tx) => {
      for (const sql of statements) await tx.query(sql).catch(() => null)
    }),
  ])
  expect(sent.at(-1)).toBe(end)
})

it('a commit waits for all statements of a helper that the program has not awaited', async () => {
  const sent: string[] = []
  const send = ({ sql, transaction }: QueryRequest): ReturnType<typeof answer> => {
    sent.push(sql)
    return answer(transaction?.step === 'begin')
  }
  const empty = async (tx: Transaction): Promise<void> => {
    for (const table of ['a', 'b']) await collect((await tx.query(`DELETE FROM ${table}`)).rows())
  }
  await runTransaction(send, 'bank', (tx) => Promise.resolve(void empty(tx)))
  expect(sent).toEqual(['BEGIN', 'DELETE FROM a', 'DELETE FROM b', 'COMMIT'])
})
