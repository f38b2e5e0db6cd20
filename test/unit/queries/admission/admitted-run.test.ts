/** What a node takes for the service times of its database: those that peers can be compared by. */
import { describe, expect, it } from 'vitest'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import {
  executeAdmitted,
  type AdmittedRequest,
} from '../../../../src/queries/admission/admitted-run.ts'
import { AdmissionDriver } from '../../../../src/queries/admission/admission-driver.ts'
import type {
  EngineBatch,
  EngineResult,
} from '../../../../src/query-protocol/results/encoded-result.ts'
import { VirtualClock } from '../../../support/clock.ts'

const batch: EngineBatch = { bytes: new Uint8Array(1), rows: 1 }

interface Plan {
  /**
   * Until the engine answers, Infinity for never, and then from pull to pull; as many pulls as
   * times, the last of which finds the end.
   */
  readonly answersMs: number
  readonly pullsMs?: readonly number[]
}

function setUp() {
  const clock = new VirtualClock()
  const admission = new AdmissionDriver(new Admission({ limitMax: 64, limitInitial: 64 }), clock)
  let plan: Plan = { answersMs: 0 }
  async function* batches({ pullsMs = [0, 0] }: Plan): AsyncGenerator<EngineBatch, void, void> {
    for (const [index, ms] of pullsMs.entries()) {
      if (ms === Infinity) await new Promise(() => undefined)
      clock.advance(ms)
      if (index < pullsMs.length - 1) yield batch
    }
  }
  const engine = {
    database: 'd',
    execute: (): Promise<EngineResult> => {
      if (plan.answersMs === Infinity) return new Promise(() => undefined)
      clock.advance(plan.answersMs)
      return Promise.resolve({ format: 'raw', header: new Uint8Array(0), batches: batches(plan) })
    },
  }
  const execute = (takes: Plan, request: Partial<AdmittedRequest> = {}): Promise<EngineResult> => {
    plan = takes
    return executeAdmitted({ admission, clock }, engine, {
      sql: 'SELECT 1',
      parameters: [],
      access: 'read',
      priority: 'normal',
      deadlineMs: Infinity,
      signal: new AbortController().signal,
      ...request,
    })
  }
  /** Runs twenty to their end, with a reader that takes as long between its pulls. */
  const run = async (
    takes: Plan,
    request: Partial<AdmittedRequest> = {},
    readerMs = 0,
  ): Promise<void> => {
    for (let i = 0; i < 20; i++) {
      const { batches } = await execute(takes, request)
      clock.advance(readerMs)
      for await (const { rows } of batches) {
        expect(rows).toBe(1)
        clock.advance(readerMs)
      }
    }
  }
  return {
    clock,
    admission,
    execute,
    run,
    reported: () => admission.services.expected(clock.nowMs(), 0)['d'],
  }
}

describe('the service times of a database', () => {
  it('are measured up to the first rows', async () => {
    const { run, reported } = setUp()
    await run({ answersMs: 5, pullsMs: [0, 400, 400, 0] })
    expect(reported()).toBeCloseTo(5, 5)
  })

  it('exclude the time until the reader asks for rows', async () => {
    const { run, reported } = setUp()
    await run({ answersMs: 5, pullsMs: [20, 400, 0] }, {}, 1_000)
    expect(reported()).toBeCloseTo(25, 5)
  })

  it('are measured to the end of a result without rows', async () => {
    const { run, reported } = setUp()
    await run({ answersMs: 5, pullsMs: [3] })
    expect(reported()).toBeCloseTo(8, 5)
  })

  it.each<[string, Partial<AdmittedRequest>]>([
    ['writes', { access: 'write' }],
    ['reads within transactions', { transaction: { id: '00'.repeat(16), step: 'statement' } }],
  ])('exclude %s, which may wait for locks', async (_what, request) => {
    const { run, reported } = setUp()
    await run({ answersMs: 150 }, request)
    expect(reported()).toBeUndefined()
    await run({ answersMs: 2 })
    expect(reported()).toBeCloseTo(2, 5)
  })

  it('do not depend on readers that never start', async () => {
    const { run, execute, clock, reported } = setUp()
    await run({ answersMs: 2 })
    for (let i = 0; i < 20; i++) await execute({ answersMs: 2 })
    clock.advance(29_000)
    expect(reported()).toBeCloseTo(2, 5)
  })
})
