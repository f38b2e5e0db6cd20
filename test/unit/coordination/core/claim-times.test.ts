import { describe, expect, it } from 'vitest'
import { ClaimTimes } from '../../../../src/coordination/core/claim-times.ts'
import { createRandom, randomInteger } from '../../../../src/base/core/random.ts'

const holder = { peerId: 'one', name: 'one', purpose: '' }
const claim = (
  id: string,
  ttlMs: number,
): { id: string; lease: string; holder: typeof holder; ttlMs: number } => ({
  id,
  lease: 'report',
  holder,
  ttlMs,
})

describe('the times of claims', () => {
  it('ends each claim when its time since the last renewal is over, and never before', () => {
    for (let seed = 1; seed <= 50; seed++) {
      const random = createRandom(seed)
      const times = new ClaimTimes(0, [])
      const renewed = new Map<string, { ttlMs: number; atMs: number }>()
      for (let id = 0; id < 20; id++) {
        const ttlMs = 100 + randomInteger(random, 1_000)
        times.add(0, claim(String(id), ttlMs))
        renewed.set(String(id), { ttlMs, atMs: 0 })
      }
      let nowMs = 0
      while (renewed.size > 0) {
        const deadlineMs = times.nextDeadlineMs() ?? Infinity
        const inputMs = nowMs + randomInteger(random, 200)
        nowMs = Math.min(deadlineMs, inputMs)
        for (const id of times.takeEnded(nowMs, 3)) {
          const { ttlMs, atMs } = renewed.get(id) ?? { ttlMs: 0, atMs: 0 }
          expect(nowMs - atMs, `seed ${seed}`).toBe(ttlMs)
          expect(times.renew(nowMs, id)).toBe(false)
          renewed.delete(id)
        }
        const id = String(randomInteger(random, 20))
        if (nowMs === inputMs && nowMs < 5_000 && renewed.has(id)) {
          expect(times.renew(nowMs, id)).toBe(true)
          renewed.set(id, { ttlMs: renewed.get(id)?.ttlMs ?? 0, atMs: nowMs })
        }
      }
      expect(times.nextDeadlineMs()).toBeNull()
    }
  })

  it('gives overdue claims their time once more after the leader was held up', () => {
    const times = new ClaimTimes(0, [claim('a', 1_000)])
    expect(times.takeEnded(60_000, 10)).toEqual([])
    expect(times.takeEnded(60_999, 10)).toEqual([])
    expect(times.nextDeadlineMs()).toBe(61_000)
    expect(times.takeEnded(90_000, 10)).toEqual(['a'])
  })

  it('tries a refused removal again', () => {
    const times = new ClaimTimes(0, [claim('a', 1_000)])
    expect(times.takeEnded(1_000, 10)).toEqual(['a'])
    expect(times.isEnding('a')).toBe(true)
    times.retry(1_000, 250, ['a', 'unknown'])
    expect(times.renew(1_100, 'a')).toBe(false)
    expect(times.nextDeadlineMs()).toBe(1_250)
    expect(times.takeEnded(1_250, 10)).toEqual(['a'])
    times.remove('a')
    expect(times.isEnding('a')).toBe(false)
  })
})
