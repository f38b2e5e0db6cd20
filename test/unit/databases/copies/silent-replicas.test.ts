import { expect, it, vi } from 'vitest'
import { pause } from '../../../../src/base/time/clock.ts'
import type { Copy } from '../../../../src/databases/copies/copy.ts'
import { SilentReplicas } from '../../../../src/databases/copies/silent-replicas.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

const USUAL = {
  answerMs: 4_000,
  position: '1/1/0/1' as string | null,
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
  const shown = () =>
    pause(clock, server.answerMs, new AbortController().signal).then(() => server.position)
  const replicas = new SilentReplicas({
    copyAt: () => ({ ...server, shown }) as unknown as Copy,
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

it.each<[string, Partial<typeof USUAL>]>([
  ['runs a long statement', { answerMs: 1 }],
  ['is busy, but answers others', { answersOthers: true }],
  [
    'lets questions time out, but answers others',
    { answerMs: 1_000, position: null, answersOthers: true },
  ],
  ['is far', { answerMs: 1_500, roundTripMs: 500 }],
  ['reports no position', { answerMs: 1, position: null }],
  ['is the primary', { isPrimary: true }],
  ['has no primary to take its work', { isPrimaryUp: false }],
])('work stays at a server that %s', async (_, changes) => {
  expect(await open(changes).leavesWithin(6_000)).toBe(false)
})
