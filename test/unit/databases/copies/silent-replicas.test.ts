import { expect, it, vi } from 'vitest'
import { pause } from '../../../../src/base/time/clock.ts'
import type { Copy } from '../../../../src/databases/copies/copy.ts'
import { SilentReplicas } from '../../../../src/databases/copies/silent-replicas.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

const USUAL = {
  answerMs: 4_000,
  isOverdue: false,
  engineKind: 'postgres',
  isPrimary: false,
  ready: true,
  roundTripMs: 1,
  isPrimaryUp: true,
  answersOthers: false,
}

function open(changes: Partial<typeof USUAL> = {}) {
  const clock = new VirtualClock()
  const server = { ...USUAL, ...changes }
  const answersInTime = () =>
    pause(clock, server.answerMs, new AbortController().signal).then(() => !server.isOverdue)
  const replicas = new SilentReplicas({
    copyAt: () => ({ ...server, answersInTime }) as unknown as Copy,
    isPrimaryUp: () => server.isPrimaryUp,
    clock,
  })
  /** Returns whether work that waits for so long is told to leave. */
  const leavesWithin = async (waitMs: number): Promise<boolean> => {
    const onSilent = vi.fn()
    const unwatch = replicas.watch('b', onSilent)
    for (let ms = 0; ms < waitMs; ms += 50) {
      if (server.answersOthers) replicas.watch('b', () => undefined)(true)
      clock.advance(50)
      await settle()
    }
    unwatch(false)
    return onSilent.mock.calls.length > 0
  }
  return { server, replicas, leavesWithin }
}

it('finds each of several stalls within two seconds, and the end of each', async () => {
  const { server, replicas, leavesWithin } = open()
  for (let stalls = 0; stalls < 3; stalls++) {
    server.answerMs = 4_000
    expect(await leavesWithin(1_800)).toBe(true)
    await leavesWithin(3_000)
    expect(replicas.isSilent('b')).toBe(false)
  }
})

it('takes no sign of life from a peer that says at once that its replica is overdue', async () => {
  const { server, replicas, leavesWithin } = open({ answerMs: 1, isOverdue: true })
  expect(await leavesWithin(1_800)).toBe(true)
  for (let later = 0; later < 20; later++) expect(await leavesWithin(200)).toBe(true)
  server.isOverdue = false
  await leavesWithin(300)
  expect(replicas.isSilent('b')).toBe(false)
})

it.each<[string, Partial<typeof USUAL>]>([
  ['runs a long statement', { answerMs: 1 }],
  ['is busy, but answers others', { answersOthers: true }],
  [
    'lets questions time out, but answers others',
    { answerMs: 1_000, isOverdue: true, answersOthers: true },
  ],
  ['is far', { answerMs: 1_500, roundTripMs: 500 }],
  ['is the primary', { isPrimary: true }],
  ['has no primary to take its work', { isPrimaryUp: false }],
])('work stays at a server that %s', async (_, changes) => {
  expect(await open(changes).leavesWithin(6_000)).toBe(false)
})
