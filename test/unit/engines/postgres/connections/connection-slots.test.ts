import { describe, expect, it } from 'vitest'
import { connectionSlots } from '../../../../../src/engines/postgres/connections/connection-slots.ts'
import { closedError } from '../../../../../src/engines/engine-errors.ts'

describe('connection slots', () => {
  const live = new AbortController().signal

  it('are bounded, and so is the queue for them; a caller that leaves it is not served', async () => {
    const slots = connectionSlots({ slots: 1, waitingMax: 2 })
    const release = await slots.acquire(live)
    const leaver = new AbortController()
    const left = slots.acquire(leaver.signal)
    const served = slots.acquire(live)
    await expect(slots.acquire(live)).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
      message: 'All 1 connections to the database server are in use, and 2 queries wait for one.',
      details: { started: 'no' },
    })
    leaver.abort()
    await expect(left).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    release()
    const releaseServed = await served
    expect([slots.taken, slots.waiting]).toEqual([1, 0])
    const refused = slots.acquire(live)
    const closed = slots.close(closedError)
    await expect(refused).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
    releaseServed()
    await closed
    expect(slots.taken).toBe(0)
  })
})
