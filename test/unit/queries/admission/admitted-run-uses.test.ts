/**
 * A closing engine waits for the queries that run on it, and for those that wait in the queue
 * for it.
 */
import { describe, expect, it } from 'vitest'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { EngineUses } from '../../../../src/databases/local/uses.ts'
import { executeAdmitted } from '../../../../src/queries/admission/admitted-run.ts'
import { AdmissionDriver } from '../../../../src/queries/admission/admission-driver.ts'
import type {
  EngineBatch,
  EngineResult,
} from '../../../../src/query-protocol/results/encoded-result.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

function setUp({ slots = 4 }: { readonly slots?: number } = {}) {
  const clock = new VirtualClock()
  const uses = new EngineUses()
  const admission = new AdmissionDriver(
    new Admission({ limitMax: slots, limitInitial: slots, limitMin: 1 }),
    clock,
  )
  /** What the second pull finds. */
  const second = Promise.withResolvers<void>()
  async function* batches(): AsyncGenerator<EngineBatch, void, void> {
    yield { bytes: new Uint8Array(1), rows: 1 }
    await second.promise
  }
  const engine = {
    database: 'users',
    execute: (): Promise<EngineResult> =>
      Promise.resolve({ format: 'raw', header: new Uint8Array(0), batches: batches() }),
  }
  const caller = new AbortController()
  const execute = (of: typeof engine = engine, signal = caller.signal): Promise<EngineResult> =>
    executeAdmitted({ admission, clock, uses }, of, {
      sql: 'SELECT 1',
      parameters: [],
      access: 'read',
      priority: 'normal',
      deadlineMs: clock.nowMs() + 60_000,
      signal,
    })
  return { uses, engine, execute, second, caller }
}

describe('a query at an engine', () => {
  it('counts until its batches have ended', async () => {
    const { uses, execute, second } = setUp()
    const iterator = (await execute()).batches[Symbol.asyncIterator]()
    await iterator.next()
    expect(uses.running('users')).toBe(1)
    second.resolve()
    expect([(await iterator.next()).done, uses.running('users')]).toEqual([true, 0])
  })

  it('counts while it waits, and not after it has left the queue', async () => {
    const { uses, engine, execute, caller } = setUp({ slots: 1 })
    await execute(engine, new AbortController().signal)
    const waiting = execute()
    await settle()
    expect(uses.running('users')).toBe(2)
    caller.abort(new MeshError('ERR_QUERY_CANCELLED', 'enough'))
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(uses.running('users')).toBe(1)
  })

  it('does not count after it was abandoned or refused', async () => {
    const { uses, engine, execute } = setUp()
    await (await execute()).batches[Symbol.asyncIterator]().return?.()
    expect(uses.running('users')).toBe(0)
    await expect(
      execute({ ...engine, execute: () => Promise.reject(new MeshError('ERR_SQL', 'no')) }),
    ).rejects.toMatchObject({ code: 'ERR_SQL' })
    expect(uses.running('users')).toBe(0)
  })

  it('gets an error when the engine is closed, before and after its first batch', async () => {
    const { uses, engine, execute, second } = setUp()
    const iterator = (await execute()).batches[Symbol.asyncIterator]()
    await iterator.next()
    uses.cutOff('users')
    const interrupted = new MeshError('ERR_QUERY_CANCELLED', 'interrupted')
    await expect(
      execute({ ...engine, execute: () => Promise.reject(interrupted) }),
    ).rejects.toMatchObject({ code: 'ERR_DRAINING' })
    second.reject(interrupted)
    await expect(iterator.next()).rejects.toMatchObject({
      code: 'ERR_DRAINING',
      message: 'this node stopped serving users before the query ended',
    })
  })

  it('stays cancelled when its caller cancelled it first', async () => {
    const { uses, execute, second, caller } = setUp()
    const iterator = (await execute()).batches[Symbol.asyncIterator]()
    await iterator.next()
    uses.cutOff('users')
    const cancelled = new MeshError('ERR_QUERY_CANCELLED', 'by its caller')
    caller.abort(cancelled)
    second.reject(cancelled)
    await expect(iterator.next()).rejects.toBe(cancelled)
  })
})
