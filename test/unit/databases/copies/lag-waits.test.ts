import { expect, it } from 'vitest'
import { pause } from '../../../../src/base/time/clock.ts'
import { LagWaits } from '../../../../src/databases/copies/lag-waits.ts'
import { VirtualClock } from '../../../support/clock.ts'

function open() {
  const clock = new VirtualClock()
  const servers = { lagMs: 0, answerMs: 0, isWritten: true, questions: 0, isProved: false }
  const replayed = new Set<string>()
  const lastPosition = () => (servers.isWritten ? String(clock.nowMs()) : 'last')
  const waits = new LagWaits({
    lastPosition,
    required: () => Promise.resolve(`position ${++servers.questions}`),
    lacks: (_, position) =>
      pause(clock, servers.answerMs).then(() => servers.lagMs > 0 && !replayed.has(position)),
    reaches: async (_, position) => {
      await pause(clock, Math.min(100, servers.lagMs))
      if (servers.lagMs <= 100 && !servers.isProved) replayed.add(position)
      return servers.lagMs <= 100
    },
    clock,
  })
  const after = async (forMs: number, change: Partial<typeof servers> = {}) => {
    Object.assign(servers, change)
    for (let ms = 0; ms < forMs; ms += 50) {
      waits.waitMsAt('replica')
      await clock.pass(50)
    }
    return waits.waitMsAt('replica')
  }
  return { after, servers, clock, waits }
}

it('takes the time of a proof for no lag', async () => {
  expect(await open().after(2_000, { lagMs: 5, isProved: true })).toBe(0)
})

it('notices a lag within half a second, and its end within about one', async () => {
  const { after } = open()
  expect(await after(5_000)).toBe(0)
  expect(await after(500, { lagMs: 50 })).toBeGreaterThan(3)
  expect(await after(1_000)).toBe(50)
  expect(await after(3_000, { lagMs: 500 })).toBe(100)
  expect(await after(1_200, { lagMs: 0 })).toBe(0)
})

it('takes neither a slow answer nor a single stall for lag', async () => {
  const { after } = open()
  await after(100, { lagMs: 80 })
  expect(await after(300, { lagMs: 0, answerMs: 30 })).toBe(0)
})

it('asks nothing while nobody writes, and ends when nobody reads', async () => {
  const { after, servers, clock } = open()
  await after(5_000, { isWritten: false })
  expect(servers.questions).toBe(1)
  await clock.pass(3_000)
  expect(clock.pending).toBe(0)
})

it('asks a few of many replicas at a time', async () => {
  const { servers, clock, waits } = open()
  for (let replica = 0; replica < 100; replica++) waits.waitMsAt(String(replica))
  await clock.pass(60)
  expect(servers.questions).toBe(4)
})
