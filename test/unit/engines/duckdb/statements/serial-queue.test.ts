import { describe, expect, it } from 'vitest'
import { SerialQueue } from '../../../../../src/engines/duckdb/statements/serial-queue.ts'

describe('serial queue', () => {
  it('runs one call at a time, in order, also after one that fails', async () => {
    const queue = new SerialQueue(10)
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
    const queue = new SerialQueue(2)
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
})
