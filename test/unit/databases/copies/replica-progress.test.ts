import { expect, it, vi } from 'vitest'
import { ReplicaProgress } from '../../../../src/databases/copies/replica-progress.ts'
import { VirtualClock } from '../../../support/clock.ts'

function open() {
  const world = { clock: new VirtualClock(), keepsUp: true }
  const ask = vi.fn(() => Promise.resolve(world.keepsUp))
  return { world, ask, progress: new ReplicaProgress({ ask, clock: world.clock }) }
}

it('asks once for a position, until the server may have restarted', async () => {
  const { ask, progress } = open()
  await Promise.all([progress.reaches('b', '1'), progress.reaches('b', '1')])
  await progress.reaches('b', '1')
  expect(ask).toHaveBeenCalledOnce()
  progress.forget('b')
  expect(progress.hasReached('b', '1')).toBe(false)
})

it('takes a replica for lagging until it has kept up three times, or for 2 s', async () => {
  const { world, progress } = open()
  world.keepsUp = false
  await Promise.all([progress.reaches('b', '1'), progress.reaches('c', '1')])
  world.keepsUp = true
  for (const position of ['1', '2', '3']) {
    expect(progress.isLagging('b')).toBe(true)
    await progress.reaches('b', position)
  }
  expect([progress.isLagging('b'), progress.isLagging('c')]).toEqual([false, true])
  world.clock.advance(2_000)
  expect(progress.isLagging('c')).toBe(false)
})
