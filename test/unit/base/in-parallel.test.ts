import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { inParallel } from '../../../src/base/in-parallel.ts'

it('begins nothing after a failure, and throws it once the running work has ended', async () => {
  const ended: number[] = []
  const running = inParallel([0, 1, 2, 3, 4], 3, async (item) => {
    await setImmediate()
    if (item === 1) throw new Error('first')
    await setImmediate()
    ended.push(item)
    if (item === 0) throw new Error('second')
  })
  await expect(running).rejects.toThrow('first')
  expect(ended).toEqual([0, 2])
})
