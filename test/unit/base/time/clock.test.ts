import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import { waitAtMost } from '../../../../src/base/time/clock.ts'
import { VirtualClock } from '../../../support/clock.ts'

describe('a bounded wait', () => {
  const never = () => new Promise(() => undefined)

  it('ends as its work does, and leaves no listener', async () => {
    const [clock, { signal }] = [new VirtualClock(), new AbortController()]
    expect(await waitAtMost(clock, 10, Promise.resolve('done'), signal)).toBe('done')
    await expect(waitAtMost(clock, 10, Promise.reject(new Error('no')))).rejects.toThrow('no')
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  it('ends without a result when the time is up, and ignores a later failure', async () => {
    const [clock, work] = [new VirtualClock(), Promise.withResolvers()]
    const waiting = waitAtMost(clock, 10, work.promise)
    clock.advance(10)
    expect(await waiting).toBeUndefined()
    work.reject(new Error('late'))
  })

  it('ends without a result when its signal aborts, or has aborted', async () => {
    const [clock, controller] = [new VirtualClock(), new AbortController()]
    const waiting = waitAtMost(clock, Infinity, never(), controller.signal)
    controller.abort()
    expect(await waiting).toBeUndefined()
    expect(await waitAtMost(clock, Infinity, never(), controller.signal)).toBeUndefined()
  })
})
