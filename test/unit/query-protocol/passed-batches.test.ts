import { describe, expect, it } from 'vitest'
import type { EngineBatch } from '../../../src/query-protocol/results/encoded-result.ts'
import { PassedBatches } from '../../../src/query-protocol/passed-batches.ts'

/**
 * Gives what the test says, and writes down what it is asked; `return()` beside a waiting `next()`
 * fails that, as the iterator of a stream does.
 */
class Source implements AsyncIterableIterator<EngineBatch, undefined> {
  readonly log: string[] = []
  #waiting: PromiseWithResolvers<IteratorResult<EngineBatch, undefined>> | null = null

  next(): Promise<IteratorResult<EngineBatch, undefined>> {
    this.log.push('next')
    this.#waiting = Promise.withResolvers()
    return this.#waiting.promise
  }

  return(): Promise<IteratorResult<EngineBatch, undefined>> {
    this.log.push('return')
    this.#waiting?.reject(new Error('left'))
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  gives(rows: number): void {
    this.#waiting?.resolve({ done: false, value: { rows, bytes: new Uint8Array(rows) } })
  }

  ends(): void {
    this.#waiting?.resolve({ done: true, value: undefined })
  }

  fails(): void {
    this.#waiting?.reject(new Error('broken'))
  }
}

function setUp() {
  const source = new Source()
  const { log } = source
  const batches = new PassedBatches(source, {
    handleAsked: () => {
      log.push('asked')
    },
    handleBatch: (batch) => {
      log.push(`batch ${batch.rows}`)
      if (batch.rows === 13) return Promise.reject(new Error('no good'))
      return batch.rows > 10 ? Promise.resolve({ ...batch, rows: 10 }) : undefined
    },
    handleCompleted: () => {
      log.push('completed')
    },
    handleEnded: () => {
      log.push('ended')
    },
  })
  return { source, log, batches }
}

describe('batches that are passed on', () => {
  it('are reported one by one and at the end', async () => {
    const { source, log, batches } = setUp()
    for (const [sent, read] of [
      [7, 7],
      [12, 10],
    ] as const) {
      const next = batches.next()
      source.gives(sent)
      await expect(next).resolves.toMatchObject({ done: false, value: { rows: read } })
    }
    const last = batches.next()
    source.ends()
    await expect(last).resolves.toEqual({ done: true, value: undefined })
    expect(log).toEqual([
      'asked',
      'next',
      'batch 7',
      'asked',
      'next',
      'batch 12',
      'asked',
      'next',
      'completed',
      'ended',
    ])
    await expect(batches.next()).resolves.toMatchObject({ done: true })
    await expect(batches.return()).resolves.toMatchObject({ done: true })
    expect(log).toHaveLength(10)
  })

  it('can be abandoned before the first one is requested', async () => {
    const { log, batches } = setUp()
    await batches.return()
    expect(log).toEqual(['return', 'ended'])
    await expect(batches.next()).resolves.toMatchObject({ done: true })
    await batches.return()
    expect(log).toEqual(['return', 'ended'])
  })

  it('can be abandoned while one is pending', async () => {
    const { log, batches } = setUp()
    const next = batches.next()
    const left = batches.return()
    expect(log).toEqual(['asked', 'next', 'return'])
    await expect(next).rejects.toThrow('left')
    await left
    expect(log).toEqual(['asked', 'next', 'return', 'ended'])
  })

  it.each(['gives', 'ends'] as const)(
    'hand out nothing that comes after that, when the source %s',
    async (how) => {
      const { source, log, batches } = setUp()
      const next = batches.next()
      source.return = () => Promise.resolve({ done: true, value: undefined })
      await batches.return()
      source[how](7)
      await expect(next).resolves.toEqual({ done: true, value: undefined })
      expect(log).toEqual(['asked', 'next', 'ended'])
    },
  )

  it('report an error once', async () => {
    const { source, log, batches } = setUp()
    const next = batches.next()
    source.fails()
    await expect(next).rejects.toThrow('broken')
    await expect(batches.next()).resolves.toMatchObject({ done: true })
    await batches.return()
    expect(log).toEqual(['asked', 'next', 'ended'])
  })

  it('are abandoned when one of them is invalid', async () => {
    const { source, log, batches } = setUp()
    const next = batches.next()
    source.gives(13)
    await expect(next).rejects.toThrow('no good')
    expect(log).toEqual(['asked', 'next', 'batch 13', 'return', 'ended'])
    await expect(batches.next()).resolves.toMatchObject({ done: true })
  })

  it('can be prefetched without a call of the observer', async () => {
    const { source, log, batches } = setUp()
    const fetched = batches.prefetch()
    source.gives(7)
    await fetched
    expect(log).toEqual(['next'])
    await expect(batches.next()).resolves.toMatchObject({ done: false, value: { rows: 7 } })
    expect(log).toEqual(['next', 'asked', 'batch 7'])
  })

  it('add details to errors', async () => {
    const source = new Source()
    const explain = (error: unknown): Error => new Error('explained', { cause: error })
    const next = new PassedBatches(source, { explain }).next()
    source.fails()
    await expect(next).rejects.toMatchObject({ message: 'explained', cause: { message: 'broken' } })
  })
})
