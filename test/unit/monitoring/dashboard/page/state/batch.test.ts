import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { Batch } from '../../../../../../src/monitoring/dashboard/page/state/batch.ts'

describe('a batch', () => {
  beforeEach(() => {
    vi.useFakeTimers()
  })
  afterEach(() => {
    vi.useRealTimers()
  })

  it('delivers the first item at once, and later ones together', () => {
    const taken: Array<readonly number[]> = []
    const batch = new Batch<number>({ waitMs: 500, max: 3 }, (items) => taken.push(items))
    const add = (items: readonly number[]) => batch.add(items)
    add([1])
    expect(taken).toEqual([[1]])
    for (const item of [2, 3, 4, 5]) add([item])
    vi.advanceTimersByTime(499)
    expect(taken).toHaveLength(1)
    vi.advanceTimersByTime(1)
    expect(taken).toEqual([[1], [3, 4, 5]])
    vi.advanceTimersByTime(500)
    add([6])
    expect(taken.at(-1)).toEqual([6])
  })

  it('delivers early when its owner draws anyway', () => {
    const taken: Array<readonly number[]> = []
    const batch = new Batch<number>({ waitMs: 500, max: 3 }, (items) => taken.push(items))
    batch.add([1])
    batch.add([2])
    batch.flush()
    expect(taken).toEqual([[1], [2]])
    vi.advanceTimersByTime(500)
    expect(taken).toHaveLength(2)
  })
})
