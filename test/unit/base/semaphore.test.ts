import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Release, Semaphore } from '../../../src/base/semaphore.ts'
import { cancelledError } from '../../../src/engines/engine-errors.ts'

describe('a semaphore with one slot', () => {
  it('runs one call at a time, in order, also after one that fails', async () => {
    const queue = new Semaphore({ slots: 1, waitingMax: 10 })
    const log: string[] = []
    const call = (name: string, fails = false) =>
      queue.run(async () => {
        log.push(`${name} begins`)
        await Promise.resolve()
        log.push(`${name} ends`)
        if (fails) throw new Error(name)
        return name
      })
    const outcomes = await Promise.allSettled([call('a'), call('b', true), call('c')])
    expect(outcomes.map((outcome) => outcome.status)).toEqual([
      'fulfilled',
      'rejected',
      'fulfilled',
    ])
    expect(log).toEqual(['a begins', 'a ends', 'b begins', 'b ends', 'c begins', 'c ends'])
    await expect(call('d')).resolves.toBe('d')
  })

  it('lets a waiting caller leave at once, and refuses more callers than may wait', async () => {
    const queue = new Semaphore({ slots: 1, waitingMax: 2, abortError: cancelledError })
    const gate = Promise.withResolvers<void>()
    const running = queue.run(() => gate.promise)
    const leaving = new AbortController()
    const ran: string[] = []
    const left = queue.run(() => Promise.resolve(ran.push('left')), leaving.signal)
    const stays = queue.run(() => Promise.resolve(ran.push('stays')))
    await expect(queue.run(() => Promise.resolve(ran.push('refused')))).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
    })
    leaving.abort()
    await expect(left).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(queue.waiting).toBe(1)
    await expect(queue.run(() => Promise.resolve(), AbortSignal.abort())).rejects.toMatchObject({
      code: 'ERR_QUERY_CANCELLED',
    })
    gate.resolve()
    await Promise.all([running, stays])
    expect(ran).toEqual(['stays'])
  })

  it('starts a call at once when the slot is free', async () => {
    let isStarted = false
    const running = new Semaphore({ slots: 1, waitingMax: 0 }).run(() => {
      isStarted = true
      return Promise.resolve()
    })
    expect(isStarted).toBe(true)
    await running
  })

  it('keeps a granted slot when the signal aborts before the caller continues', async () => {
    const semaphore = new Semaphore({ slots: 1, waitingMax: 1 })
    const first = await semaphore.acquire()
    const leaving = new AbortController()
    const second = semaphore.acquire(leaving.signal)
    first()
    leaving.abort()
    const release = await second
    expect(semaphore.taken).toBe(1)
    release()
    expect(semaphore.taken).toBe(0)
  })

  it('asks for an unused slot before a caller waits or is refused', async () => {
    const unused: Release[] = []
    const semaphore = new Semaphore({ slots: 1, waitingMax: 0, reclaim: () => unused.pop()?.() })
    unused.push(await semaphore.acquire())
    await semaphore.acquire()
    expect(unused).toEqual([])
    await expect(semaphore.acquire()).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
  })

  it('resolves every close when the last slot is released, and not before', async () => {
    const semaphore = new Semaphore({ slots: 1, waitingMax: 0 })
    const release = await semaphore.acquire()
    let closed = 0
    const closes = [1, 2].map(() => semaphore.close(() => new Error('closed')).then(() => closed++))
    await settled()
    expect(closed).toBe(0)
    release()
    await Promise.all(closes)
    expect(semaphore.tryAcquire()).toBeNull()
  })
})

type Fate = 'waiting' | 'granted' | 'released' | 'aborted' | 'full' | 'refused' | 'closed'

/** The rules of a semaphore, as a list of what has become of each caller. */
class Model {
  readonly fates: Fate[] = []
  readonly #slots: number
  readonly #waitingMax: number
  #isClosed = false

  constructor(slots: number, waitingMax: number) {
    this.#slots = slots
    this.#waitingMax = waitingMax
  }

  count(fate: Fate): number {
    return this.fates.filter((each) => each === fate).length
  }

  acquire(): void {
    if (this.#isClosed) this.fates.push('closed')
    else if (this.count('granted') < this.#slots) this.fates.push('granted')
    else this.fates.push(this.count('waiting') < this.#waitingMax ? 'waiting' : 'full')
  }

  release(caller: number): void {
    if (this.fates[caller] !== 'granted') return
    this.fates[caller] = 'released'
    const oldest = this.fates.indexOf('waiting')
    if (oldest >= 0) this.fates[oldest] = 'granted'
  }

  abort(caller: number): void {
    if (this.fates[caller] === 'waiting') this.fates[caller] = 'aborted'
  }

  rejectWaiting(fate: 'refused' | 'closed'): void {
    this.#isClosed ||= fate === 'closed'
    for (const [caller, each] of this.fates.entries())
      if (each === 'waiting') this.fates[caller] = fate
  }
}

describe('a semaphore', () => {
  const step = fc.record({
    action: fc.oneof(
      { weight: 30, arbitrary: fc.constantFrom('acquire', 'acquire', 'release', 'abort') },
      { weight: 1, arbitrary: fc.constantFrom('refused', 'closed') },
    ),
    /** Chooses among the latest callers. */
    age: fc.nat(7),
    /** False: the next step follows in the same tick, before any promise has settled. */
    settles: fc.boolean(),
  })
  const steps = fc.array(step, { maxLength: 60, size: 'max' })

  it('behaves like its model for any order of calls', async () => {
    const property = fc.asyncProperty(
      fc.integer({ min: 1, max: 3 }),
      fc.nat(4),
      steps,
      async (slots, waitingMax, plan) => {
        const model = new Model(slots, waitingMax)
        const semaphore = new Semaphore({ slots, waitingMax, fullError: () => new Error('full') })
        const seen: string[] = []
        const controllers: AbortController[] = []
        const releases = new Map<number, Release>()
        for (const { action, age, settles } of plan) {
          const caller = seen.length - 1 - age
          const release = releases.get(caller)
          if (action === 'acquire') {
            const id = seen.push('waiting') - 1
            const controller = new AbortController()
            controllers.push(controller)
            model.acquire()
            semaphore.acquire(controller.signal).then(
              (granted) => {
                seen[id] = 'granted'
                releases.set(id, granted)
              },
              (error: Error) => (seen[id] = error.message),
            )
          } else if (action === 'abort') {
            model.abort(caller)
            controllers[caller]?.abort(new Error('aborted'))
          } else if (action !== 'release') {
            model.rejectWaiting(action)
            if (action === 'refused') semaphore.refuseWaiting(new Error('refused'))
            else void semaphore.close(() => new Error('closed'))
          } else if (release !== undefined) {
            model.release(caller)
            release()
            seen[caller] = 'released'
          }
          expect(semaphore.taken).toBe(model.count('granted'))
          expect(semaphore.waiting).toBe(model.count('waiting'))
          if (settles) await settled()
        }
        await settled()
        expect(seen).toEqual(model.fates)
      },
    )
    await fc.assert(property, { seed: 1, numRuns: 300 })
  })
})

/** Resolves after all promise callbacks that are due have run. */
function settled(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
