import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import { Components } from '../../../../../../src/mesh/membership/core/components.ts'
import { parseMembershipOptions } from '../../../../../../src/mesh/membership/core/options.ts'
import type { FailedUpdate, Report } from '../../../../../../src/mesh/membership/core/types.ts'
import { claim, signed, signedLeave } from '../fixtures.ts'

const names = (count: number): string[] => Array.from({ length: count }, (_, index) => `m${index}`)

function dead(peerId: string): Report {
  return { peerId, incarnation: 1, verdict: 'dead', evidence: 'refused' }
}

function verdict(peerId: string): FailedUpdate {
  return { ...(claim('failed', peerId, 1) as FailedUpdate), evidence: 'refused' }
}

/** A node whose connections to the first `broken` members have broken at time 0. */
function createNode(members = 40, broken = 20) {
  const { shared, outbox, beliefs, watches } = new Components({
    record: signed('self', 1).record,
    options: parseMembershipOptions(),
    random: createRandom(1),
    packetBudgetBytes: 1351,
    signRecord: ({ peerId, incarnation }) => signed(peerId, incarnation),
    signLeave: signedLeave,
  })
  for (const peerId of names(members)) beliefs.applyRecord(0, signed(peerId, 1), peerId)
  for (const entry of shared.table.active.items.slice(0, broken)) watches.doubt(0, entry)
  const sent = () => shared.takeEffects().filter((effect) => effect.kind === 'send')
  sent()
  return { shared, outbox, beliefs, sent }
}

describe('batches', () => {
  it('join reports up to the 16 that every release reads, timed from the first', () => {
    const { shared, outbox, sent } = createNode()
    for (const [atMs, peerId] of names(20).entries()) outbox.report(atMs, 'm30', dead(peerId))
    expect([sent(), shared.deadlines.atMs('batch')]).toEqual([[], 100])
    outbox.batches.flush(100)
    expect(sent().map(({ packet }) => packet.reports.length)).toEqual([16, 4])
    outbox.batches.flush(200)
    expect(sent()).toEqual([])
  })

  it('fill datagrams with verdicts, for the members that are still connected', () => {
    const { outbox, sent } = createNode()
    for (const peerId of names(8)) outbox.announceVerdict(0, verdict(peerId))
    outbox.batches.flush(100)
    const connected = names(40).slice(20)
    expect(sent().map(({ to, packet }) => [to, packet.updates.length])).toEqual(
      [6, 2].flatMap((count) => connected.map((to) => [to, count])),
    )
  })

  it('drop findings about a member that has answered or refuted meanwhile', () => {
    const { outbox, beliefs, sent } = createNode()
    const well: Report = { ...dead('m0'), verdict: 'well', evidence: 'probe' }
    for (const report of [dead('m0'), dead('m1'), well]) outbox.report(0, 'm30', report)
    outbox.announceVerdict(0, verdict('m1'))
    beliefs.applyRecord(1, signed('m1', 2), 'm1')
    expect(sent().flatMap(({ packet }) => packet.reports)).toEqual([well])
    outbox.batches.flush(100)
    expect(sent()).toEqual([])
  })

  it.each([
    ['after two deaths', 40, 2, 0],
    ['in a small mesh', 29, 10, 0],
    ['in a mesh that is not fully connected', 129, 20, 0],
    ['long after a mass failure', 40, 20, 5000],
  ])('hold nothing %s', (_name, members, broken, atMs) => {
    const { outbox, sent } = createNode(members, broken)
    outbox.report(atMs, 'm25', dead('m0'))
    expect(sent()).toHaveLength(1)
  })
})
