/**
 * A result that nobody reads, and whose signal nobody aborts, is let go by leaving it: at every
 * step that it passes on its way.
 */
import { describe, expect, it } from 'vitest'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import { ResultCache } from '../../../../src/queries/cache/core/result-cache.ts'
import { executeAdmitted } from '../../../../src/queries/admission/admitted-run.ts'
import { runLocally } from '../../../../src/queries/placement/local-run.ts'
import { AdmissionDriver } from '../../../../src/queries/admission/admission-driver.ts'
import { SharedReads } from '../../../../src/queries/cache/shared-reads.ts'
import type {
  EngineBatch,
  EngineResult,
} from '../../../../src/query-protocol/results/encoded-result.ts'
import { collect } from '../../../support/collect.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { localRoute, request } from '../../../support/query-plane.ts'
import { askPeer, type PeerAttemptDeps } from '../../../../src/queries/placement/peer-attempt.ts'

const load = {
  cpuPercent: 0,
  memoryPercent: 0,
  inFlight: 0,
  overloaded: false,
  drill: false,
  sequence: 1,
}

/** Of an engine, whose iterator notices at once that it is left. */
function engineResult(): { readonly result: EngineResult; readonly left: () => boolean } {
  let isLeft = false
  const batches: AsyncIterableIterator<EngineBatch, undefined> = {
    [Symbol.asyncIterator]: () => batches,
    next: () => Promise.resolve({ done: false, value: { rows: 1, bytes: new Uint8Array(10) } }),
    return: () => {
      isLeft = true
      return Promise.resolve({ done: true, value: undefined })
    },
  }
  return { result: { format: 'raw', header: new Uint8Array(0), batches }, left: () => isLeft }
}

async function* none(): AsyncGenerator<EngineBatch, void, void> {
  // No rows.
}

async function leave({ batches }: Pick<EngineResult, 'batches'>): Promise<void> {
  await batches[Symbol.asyncIterator]().return?.()
}

const { signal } = new AbortController()

describe('an abandoned result', () => {
  it('frees its admission slot', async () => {
    const clock = new VirtualClock()
    const admission = new AdmissionDriver(new Admission(), clock)
    const { result, left } = engineResult()
    const asked = {
      sql: 's',
      parameters: [],
      priority: 'normal',
      access: 'read',
      deadlineMs: 1000,
      signal,
    } as const
    const admitted = await executeAdmitted(
      { admission, clock },
      { database: 'd', execute: () => Promise.resolve(result) },
      asked,
    )
    expect(admission.running).toBe(1)
    await leave(admitted)
    expect([admission.running, left()]).toEqual([0, true])
  })

  it('does not count as a running query', async () => {
    const { result, left } = engineResult()
    let released = 0
    await leave(
      await runLocally(
        { clock: new VirtualClock(), localLoad: () => load },
        {
          execute: () => Promise.resolve(result),
          route: localRoute(),
          signal,
          release: () => {
            released++
          },
        },
      ),
    )
    expect([released, left()]).toEqual([1, true])
  })

  it('is closed at the engine, and ends a write', async () => {
    const clock = new VirtualClock()
    const shared = new SharedReads({
      cache: new ResultCache({ bytesMax: 1 << 20 }),
      coalescer: null,
      clock,
    })
    const read = engineResult()
    await leave(
      await shared.execute({
        database: 'd',
        sql: 's',
        parameters: [],
        priority: 'normal',
        signal,
        start: () => Promise.resolve(read.result),
      }),
    )
    expect(read.left()).toBe(true)
    const write = engineResult()
    const writing = await shared.executeWrite('d', () => Promise.resolve(write.result))
    await collect(
      (
        await shared.execute({
          database: 'd',
          sql: 's',
          parameters: [],
          priority: 'normal',
          signal,
          start: () => Promise.resolve({ ...read.result, batches: none() }),
        })
      ).batches,
    )
    expect(shared.counters['cachedResults']).toBe(1)
    await leave(writing)
    expect([write.left(), shared.counters['cachedResults']]).toEqual([true, 0])
    shared.stop()
  })

  it('is cancelled at the peer', async () => {
    const clock = new VirtualClock()
    const { result, left } = engineResult()
    const delivered: unknown[] = []
    const deps: PeerAttemptDeps = {
      self: { peerId: 'self' },
      clock,
      onDelivered: (peerId, { bytes }) => {
        delivered.push([peerId, bytes])
      },
      onDispatch: () => undefined,
      onOutcome: () => undefined,
      forward: () =>
        Promise.resolve({
          ...result,
          route: null,
          trailer: () => null,
          batches: result.batches as AsyncIterableIterator<EngineBatch, undefined>,
        }),
    }
    const signals = { signal, controller: new AbortController() }
    await leave(await askPeer(deps, { peerId: 'a', via: null }, request(), signals))
    expect([left(), delivered]).toEqual([true, [['a', 0]]])
  })
})
