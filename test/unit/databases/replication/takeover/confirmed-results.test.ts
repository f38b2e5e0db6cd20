/** Confirmed writes free their results and transactions, and report errors to the lease. */
import { expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import {
  confirmedResult,
  confirmedTransaction,
} from '../../../../../src/databases/replication/takeover/confirmed-writes.ts'
import { fake, NEVER } from '../../../../support/drivers.ts'

const REQUEST = { sql: 'SELECT 1', parameters: [], signal: NEVER }
const ambiguous = new MeshError('ERR_QUERY_AMBIGUOUS', 'not confirmed')
const ofDisk = new MeshError('ERR_SQL', 'disk full', { details: { kind: 'IO' } })

function setUp(errors: Record<string, Error> = {}) {
  const calls: string[] = []
  const call = (name: string, value?: unknown) => () => {
    calls.push(name)
    return errors[name] ? Promise.reject(errors[name]) : Promise.resolve(value)
  }
  const batches = { [Symbol.asyncIterator]: () => ({ return: call('free') }) }
  const execute = call('execute', { batches })
  const transaction = { execute, commit: call('commit'), rollback: call('rollback') }
  const gate = { unconfirmed: 0, doubt: Symbol() }
  const lease = { admit: call('admit'), confirmWrite: call('confirm'), handleError: call('report') }
  const engine = { execute, classify: call('classify', 'read'), begin: call('begin', transaction) }
  const primary = fake({ engine, lease, gate })
  const begin = async (access: 'read' | 'write' = 'write') => {
    const begun = await confirmedTransaction(primary, { access, signal: NEVER })
    calls.length = 0
    return begun
  }
  const run = (isWrite = true) => confirmedResult(primary, { ...REQUEST, isWrite })
  return { calls, errors, gate, lease, begin, run }
}

it('runs a read without the lease', async () => {
  const { calls, run } = setUp()
  await run(false)
  expect(calls).toEqual(['classify', 'execute'])
})

it('frees the result of a write or a statement that is not confirmed', async () => {
  const { calls, run, begin } = setUp({ confirm: ambiguous })
  await expect(run()).rejects.toBe(ambiguous)
  expect(calls).toEqual(['admit', 'execute', 'confirm', 'free'])
  await expect((await begin()).execute(REQUEST)).rejects.toMatchObject({
    details: { started: 'no' },
    cause: ambiguous,
  })
  expect(calls).toEqual(['execute', 'confirm', 'rollback', 'free', 'report'])
})

it('confirms each statement of a transaction, which may have taken a newer snapshot', async () => {
  const { calls, begin } = setUp()
  const transaction = await begin()
  await transaction.execute(REQUEST)
  await transaction.execute(REQUEST)
  await transaction.rollback()
  expect(calls).toEqual(['execute', 'confirm', 'execute', 'confirm', 'rollback'])
})

it.each([
  [ofDisk, ['admit', 'commit', 'report'], true],
  [new MeshError('ERR_SQL', 'duplicate key'), ['admit', 'commit', 'report', 'confirm'], false],
])('doubts a failed commit only if it may be in the file: %#', async (error, steps, isDoubted) => {
  const { calls, gate, begin } = setUp({ commit: error })
  const { doubt } = gate
  await expect((await begin()).commit()).rejects.toBe(error)
  expect([calls, gate.doubt !== doubt]).toEqual([steps, isDoubted])
})

it('keeps a doubt that arises during a confirmation', async () => {
  const { gate, lease, run } = setUp()
  lease.confirmWrite = () => Promise.resolve((gate.doubt = Symbol()))
  await run()
  expect(gate.doubt).not.toBeNull()
})

it('rolls back if the lease does not admit the commit', async () => {
  const { calls, errors, begin } = setUp()
  const transaction = await begin()
  errors['admit'] = new MeshError('ERR_NOT_PRIMARY', 'no lease')
  await expect(transaction.commit()).rejects.toMatchObject({ code: 'ERR_TRANSACTION_LOST' })
  expect(calls).toEqual(['admit', 'rollback'])
})

it('rolls back a read transaction that gets no snapshot', async () => {
  const { calls, begin } = setUp({ execute: ofDisk })
  await expect(begin('read')).rejects.toBe(ofDisk)
  expect(calls).toEqual(['begin', 'execute', 'rollback'])
})
