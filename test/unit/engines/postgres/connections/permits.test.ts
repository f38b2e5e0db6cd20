import { describe, expect, it } from 'vitest'
import { Permits } from '../../../../../src/engines/postgres/connections/permits.ts'

describe('permits', () => {
  const live = new AbortController().signal

  it('are bounded, and so is the queue for them; who leaves it is not served', async () => {
    const permits = new Permits({ max: 1, waitingMax: 2 })
    await permits.take(live)
    const leaver = new AbortController()
    const left = permits.take(leaver.signal)
    const served = permits.take(live)
    expect(() => permits.take(live)).toThrow(
      expect.objectContaining({ code: 'ERR_OVERLOADED' }) as Error,
    )
    leaver.abort()
    await expect(left).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    permits.give()
    await served
    expect([permits.taken, permits.waiting]).toEqual([1, 0])
    const refused = permits.take(live)
    const closed = permits.close()
    await expect(refused).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
    permits.give()
    await closed
    expect(permits.taken).toBe(0)
  })
})
