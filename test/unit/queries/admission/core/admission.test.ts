import { describe, expect, it } from 'vitest'
import {
  Admission,
  type AdmissionEffect,
} from '../../../../../src/queries/admission/core/admission.ts'
import type { AdmissionOptions } from '../../../../../src/queries/admission/core/options.ts'
import type { Priority } from '../../../../../src/base/core/priority.ts'

const far = 1e9

function admissionOf(options: Partial<AdmissionOptions> = {}): Admission {
  return new Admission({ limitMax: 1, agingMs: 1_000, ...options })
}

function arrive(
  admission: Admission,
  nowMs: number,
  id: string,
  priority: Priority,
  deadlineMs = far,
): AdmissionEffect[] {
  return admission.arrive(nowMs, { id, priority, deadlineMs })
}

function finish(admission: Admission, nowMs: number, id: string): AdmissionEffect[] {
  return admission.finish(nowMs, { id, outcome: 'completed', serviceMs: 1 })
}

/**
 * Finishes what runs, one after the other at `nowMs`, and returns the order in which the waiting
 * start.
 */
function drain(admission: Admission, nowMs: number, running: string): string[] {
  const order: string[] = []
  for (let id: string | undefined = running; id !== undefined;) {
    const started: AdmissionEffect | undefined = finish(admission, nowMs, id).find(
      ({ kind }) => kind === 'start',
    )
    id = started?.id
    if (id !== undefined) order.push(id)
  }
  return order
}

describe('slots', () => {
  it('go to new queries while free, and then to waiting ones', () => {
    const admission = admissionOf({ limitMax: 2, limitMin: 2 })
    expect(arrive(admission, 0, 'a', 'normal')).toEqual([{ kind: 'start', id: 'a' }])
    expect(arrive(admission, 0, 'b', 'low')).toEqual([{ kind: 'start', id: 'b' }])
    expect(admission.hasFreeSlot).toBe(false)
    expect(arrive(admission, 0, 'c', 'critical')).toEqual([])
    expect(admission.running).toBe(2)
    expect(admission.waitingTotal).toBe(1)
    expect(finish(admission, 1, 'a')).toEqual([{ kind: 'start', id: 'c' }])
    expect(finish(admission, 2, 'b')).toEqual([])
    expect(admission.running).toBe(1)
    expect(admission.counters.started).toBe(3)
  })

  it('are freed once, even when a query finishes twice', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'a', 'normal')
    arrive(admission, 0, 'b', 'normal')
    arrive(admission, 0, 'c', 'normal')
    expect(finish(admission, 1, 'stranger')).toEqual([])
    expect(finish(admission, 1, 'a')).toEqual([{ kind: 'start', id: 'b' }])
    expect(finish(admission, 1, 'a')).toEqual([])
    expect(admission.running).toBe(1)
  })

  it('are not used by queries admitted beside the limit', () => {
    const admission = new Admission({
      limitInitial: 20,
      limitMin: 4,
      windowMs: 100,
      windowSamplesMin: 5,
    })
    let nowMs = 0
    const readsOf = (count: number): void => {
      for (let i = 0; i < count; i++) {
        nowMs += 20
        expect(arrive(admission, nowMs, 'read', 'low')).toEqual([{ kind: 'start', id: 'read' }])
        expect(
          admission.finish(nowMs + 2, {
            id: 'read',
            outcome: 'completed',
            serviceMs: 2,
            kind: 'read',
          }),
        ).toEqual([])
      }
    }
    readsOf(100)
    // More of them than there are slots, slower by the minute.
    for (let round = 1; round < 40; round++) {
      for (let i = 0; i < 24; i++)
        expect(admission.admit(`statement ${i}`)).toEqual([{ kind: 'start', id: `statement ${i}` }])
      expect([admission.running, admission.admitted]).toEqual([0, 24])
      readsOf(20)
      for (let i = 0; i < 24; i++)
        expect(
          admission.finish(nowMs, {
            id: `statement ${i}`,
            outcome: 'completed',
            serviceMs: 100 * round,
            kind: 'statement',
          }),
        ).toEqual([])
    }
    expect([admission.admitted, admission.limit]).toEqual([0, 20])
  })

  it('are not freed by a query admitted beside the limit', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'a', 'normal')
    arrive(admission, 0, 'b', 'critical')
    admission.admit('beside')
    expect(() => admission.admit('beside')).toThrow('already waits or runs')
    expect(() => arrive(admission, 0, 'beside', 'normal')).toThrow('already waits or runs')
    expect(finish(admission, 1, 'beside')).toEqual([])
    expect(admission.waitingTotal).toBe(1)
  })

  it('are given by priority, and in order of arrival within one', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'first', 'low')
    for (const [id, priority] of [
      ['l1', 'low'],
      ['n1', 'normal'],
      ['h1', 'high'],
      ['n2', 'normal'],
      ['c1', 'critical'],
      ['l2', 'low'],
      ['h2', 'high'],
    ] as const)
      arrive(admission, 0, id, priority)
    expect(admission.waiting).toEqual({ critical: 1, high: 2, normal: 2, low: 2 })
    expect(drain(admission, 1, 'first')).toEqual(['c1', 'h1', 'h2', 'n1', 'n2', 'l1', 'l2'])
    expect(admission.counters.aged).toBe(0)
  })

  it('are not given twice to the same id', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'a', 'normal')
    arrive(admission, 0, 'b', 'normal')
    expect(() => arrive(admission, 0, 'a', 'normal')).toThrow('already waits or runs')
    expect(() => arrive(admission, 0, 'b', 'normal')).toThrow('already waits or runs')
  })
})

describe('ageing', () => {
  it('raises a waiting query by one class each agingMs', () => {
    for (const [waitedMs, expected] of [
      [999, ['n', 'low']],
      [1_000, ['low', 'n']],
    ] as const) {
      const admission = admissionOf()
      arrive(admission, 0, 'first', 'normal')
      arrive(admission, 0, 'low', 'low')
      arrive(admission, 500, 'n', 'normal')
      expect(drain(admission, waitedMs, 'first')).toEqual(expected)
      expect(admission.counters.aged).toBe(waitedMs === 1_000 ? 1 : 0)
    }
  })

  it('raises no query to critical', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'c0', 'critical')
    arrive(admission, 1, 'low', 'low')
    arrive(admission, 2, 'c1', 'critical')
    expect(drain(admission, 60_000, 'first')).toEqual(['c0', 'c1', 'low'])
  })

  it('gives one slot in eight to aged queries while critical ones wait', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'first', 'normal')
    for (const low of ['l1', 'l2']) arrive(admission, 0, low, 'low')
    for (let index = 1; index <= 15; index++) arrive(admission, 1, `c${index}`, 'critical')
    const order = drain(admission, 60_000, 'first')
    expect([order.indexOf('l1'), order.indexOf('l2')]).toEqual([7, 15])
  })

  it('starts a low query in bounded time despite critical ones', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'running', 'critical')
    arrive(admission, 0, 'low', 'low')
    let running = 'running'
    let startedAtMs: number | null = null
    for (let nowMs = 100; nowMs <= 10_000 && startedAtMs === null; nowMs += 100) {
      arrive(admission, nowMs, `c${nowMs}`, 'critical')
      running =
        finish(admission, nowMs, running).find(({ kind }) => kind === 'start')?.id ?? running
      if (running === 'low') startedAtMs = nowMs
    }
    expect(startedAtMs).toBe(2_000)
  })
})

describe('shedding', () => {
  it('replaces the youngest query of the lowest priority by one of a higher priority', () => {
    const admission = admissionOf({ waitingMax: 3 })
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'l1', 'low')
    arrive(admission, 0, 'l2', 'low')
    arrive(admission, 0, 'n1', 'normal')
    expect(arrive(admission, 1, 'h1', 'high')).toEqual([
      { kind: 'shed', id: 'l2', code: 'ERR_OVERLOADED', reason: 'displaced' },
    ])
    expect(arrive(admission, 1, 'h2', 'high')).toEqual([
      { kind: 'shed', id: 'l1', code: 'ERR_OVERLOADED', reason: 'displaced' },
    ])
    expect(arrive(admission, 1, 'h3', 'high')).toEqual([
      { kind: 'shed', id: 'n1', code: 'ERR_OVERLOADED', reason: 'displaced' },
    ])
    expect(arrive(admission, 1, 'h4', 'high')).toEqual([
      { kind: 'shed', id: 'h4', code: 'ERR_OVERLOADED', reason: 'queue-full' },
    ])
    expect(admission.counters.shed).toEqual({ critical: 0, high: 1, normal: 1, low: 2 })
    expect(drain(admission, 2, 'first')).toEqual(['h1', 'h2', 'h3'])
  })

  it('refuses a query when none of a lower priority waits', () => {
    const admission = admissionOf({ waitingMax: 3, waitingPerClassMax: 2 })
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'n1', 'normal')
    arrive(admission, 0, 'n2', 'normal')
    expect(arrive(admission, 0, 'n3', 'normal')).toEqual([
      { kind: 'shed', id: 'n3', code: 'ERR_OVERLOADED', reason: 'class-full' },
    ])
    arrive(admission, 0, 'c1', 'critical')
    expect(arrive(admission, 0, 'l1', 'low')).toEqual([
      { kind: 'shed', id: 'l1', code: 'ERR_OVERLOADED', reason: 'queue-full' },
    ])
  })

  it('neither expires nor starts a displaced query', () => {
    const admission = admissionOf({ waitingMax: 1 })
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'l1', 'low', 100)
    arrive(admission, 0, 'h1', 'high')
    expect(admission.nextDeadlineMs()).toBe(far)
    expect(admission.handleTimeout(200)).toEqual([])
    expect(drain(admission, 300, 'first')).toEqual(['h1'])
  })
})

describe('deadlines', () => {
  it('expire waiting queries', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'a', 'critical', 100)
    arrive(admission, 0, 'b', 'low', 50)
    expect(admission.nextDeadlineMs()).toBe(50)
    expect(admission.handleTimeout(49)).toEqual([])
    expect(admission.handleTimeout(50)).toEqual([{ kind: 'expired', id: 'b' }])
    expect(finish(admission, 100, 'first')).toEqual([{ kind: 'expired', id: 'a' }])
    expect(admission.running).toBe(0)
    expect(admission.nextDeadlineMs()).toBeNull()
    expect(admission.counters.expired).toBe(2)
  })

  it('refuse an expired query even when a slot is free', () => {
    const admission = admissionOf()
    expect(arrive(admission, 100, 'late', 'critical', 100)).toEqual([
      { kind: 'expired', id: 'late' },
    ])
    expect(admission.running).toBe(0)
  })

  it('remove expired queries before another is refused', () => {
    const admission = admissionOf({ waitingMax: 1 })
    arrive(admission, 0, 'first', 'normal')
    arrive(admission, 0, 'old', 'normal', 100)
    expect(arrive(admission, 150, 'new', 'normal')).toEqual([{ kind: 'expired', id: 'old' }])
    expect(admission.waitingTotal).toBe(1)
  })
})

describe('cancel', () => {
  it('removes a waiting query from any position', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'first', 'normal')
    for (const id of ['a', 'b', 'c', 'd', 'e']) arrive(admission, 0, id, 'normal', 100)
    for (const id of ['c', 'a', 'e']) admission.cancel(1, id)
    expect(admission.waiting.normal).toBe(2)
    expect(drain(admission, 2, 'first')).toEqual(['b', 'd'])
    expect(admission.nextDeadlineMs()).toBeNull()
  })

  it('keeps the slot of a running query until it finishes', () => {
    const admission = admissionOf()
    arrive(admission, 0, 'a', 'normal')
    arrive(admission, 0, 'b', 'normal')
    expect(admission.cancel(1, 'a')).toEqual([])
    expect(admission.running).toBe(1)
    expect(admission.finish(2, { id: 'a', outcome: 'cancelled', serviceMs: 2 })).toEqual([
      { kind: 'start', id: 'b' },
    ])
  })
})

describe('the expected queue position', () => {
  it('counts queries of the same and higher priorities without queueing', () => {
    const admission = admissionOf({
      limitMax: 2,
      limitMin: 2,
      waitingMax: 9,
      waitingPerClassMax: 4,
    })
    expect(admission.positionOf('low')).toEqual({
      running: 0,
      limit: 2,
      position: 0,
      waiting: 0,
      waitingMax: 4,
      refusal: null,
    })
    for (const [id, priority] of [
      ['a', 'low'],
      ['b', 'low'],
      ['c', 'critical'],
      ['d', 'normal'],
      ['e', 'normal'],
      ['f', 'low'],
    ] as const)
      arrive(admission, 0, id, priority)
    const positions = (): number[] =>
      (['critical', 'high', 'normal', 'low'] as const).map(
        (priority) => admission.positionOf(priority).position,
      )
    expect(positions()).toEqual([2, 2, 4, 5])
    expect(admission.positionOf('normal')).toEqual({
      running: 2,
      limit: 2,
      position: 4,
      waiting: 2,
      waitingMax: 4,
      refusal: null,
    })
    expect([positions(), admission.waitingTotal, admission.running]).toEqual([[2, 2, 4, 5], 4, 2])
    // As it says, so it is.
    arrive(admission, 0, 'g', 'normal')
    expect(drain(admission, 0, 'a').indexOf('g')).toBe(3)
  })

  it('is null when the query would be refused', () => {
    const admission = admissionOf({ waitingMax: 2, waitingPerClassMax: 2 })
    arrive(admission, 0, 'running', 'low')
    for (const id of ['a', 'b']) arrive(admission, 0, id, 'normal')
    // One of a lower priority would make room for the first two.
    expect(
      (['critical', 'high', 'normal', 'low'] as const).map(
        (priority) => admission.positionOf(priority).refusal,
      ),
    ).toEqual([null, null, 'class-full', 'queue-full'])
    const mixed = admissionOf({ waitingMax: 2, waitingPerClassMax: 2 })
    arrive(mixed, 0, 'running', 'low')
    for (const [id, priority] of [
      ['a', 'normal'],
      ['b', 'low'],
    ] as const)
      arrive(mixed, 0, id, priority)
    expect(
      (['high', 'normal', 'low'] as const).map((priority) => mixed.positionOf(priority).refusal),
    ).toEqual([null, null, 'queue-full'])
    expect(arrive(mixed, 0, 'late', 'low')).toMatchObject([{ kind: 'shed', reason: 'queue-full' }])
    expect(arrive(mixed, 0, 'better', 'normal')).toMatchObject([{ kind: 'shed', id: 'b' }])
  })
})
