import { expect, it } from 'vitest'
import { coordinationContract } from '../../../support/contracts/coordination.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

coordinationContract('agreement in memory', async () => {
  const clock = new VirtualClock()
  const group = new MemoryCoordination(clock)
  return await Promise.resolve({
    join: async (peerId) => await Promise.resolve(group.join(peerId)),
    nowMs: () => clock.nowMs(),
    pass: async (ms) => await clock.pass(ms),
    close: async () => await Promise.resolve(),
  })
})

it('rejects calls while the quorum is lost, and keeps all claims', async () => {
  const clock = new VirtualClock()
  const group = new MemoryCoordination(clock)
  const node = group.join('one')
  const { signal } = new AbortController()
  const leaders: (string | null)[] = []
  node.observe({ handleLeaderChanged: (peerId) => leaders.push(peerId) })
  const holder = { peerId: 'one', name: 'one', purpose: '' }
  const claim = { id: 'ab'.repeat(16), lease: 'report', holder, ttlMs: 1_000 }
  await node.claim(claim, signal)
  group.setQuorum(false)
  await expect(node.renew([claim.id], signal)).rejects.toMatchObject({
    code: 'ERR_NO_COORDINATION',
  })
  clock.advance(5_000)
  group.setQuorum(true)
  clock.advance(999)
  expect(await node.renew([claim.id], signal)).toMatchObject([{ kind: 'held' }])
  expect(leaders).toEqual([null, 'memory'])
})
