import { describe, expect, it } from 'vitest'
import { Topology } from '../../../../../src/mesh/membership/core/topology.ts'
import type { MemberRecord } from '../../../../../src/mesh/membership/core/types.ts'
import { createTestRecord } from '../../../../support/member-records.ts'

/** The links of one member to the others. Names go from old to young; data nodes start with d. */
function linksOf(self: string, names: string, failed: readonly string[] = []): string {
  const records = names.split(' ').map((name, nameSinceMs) =>
    createTestRecord(name, {
      nameSinceMs,
      databases: [],
      ...(name.startsWith('d') && { role: 'data' }),
    }),
  )
  const others = records.filter(({ peerId }) => peerId !== self)
  const topology = new Topology(
    records.find(({ peerId }) => peerId === self) as MemberRecord,
    others.map((record) => ({
      signed: { record },
      state: failed.includes(record.peerId) ? 'failed' : 'alive',
      removedBy: null,
    })),
  )
  return others.map((record) => topology.linkTo(record)).join(' ')
}

describe('the topology', () => {
  it('links application nodes to all data nodes, and not to one another', () => {
    expect(linksOf('a', 'a b d1 d2 d3')).toBe('on-demand forwarding forwarding spoke')
    expect(linksOf('d1', 'a b d1 d2 d3')).toBe('forwarding forwarding hubs hubs')
    expect(linksOf('d3', 'a b d1 d2 d3')).toBe('spoke spoke hubs hubs')
  })

  it('links all members of a mesh without a database', () => {
    expect(linksOf('e', 'a b c e')).toBe('hubs hubs hubs')
  })

  it('lets the oldest application nodes stand in for missing data nodes', () => {
    expect(linksOf('e', 'd1 a b c e')).toBe('forwarding forwarding on-demand on-demand')
    expect(linksOf('e', 'd1 a b c e', ['d1'])).toBe('spoke forwarding forwarding on-demand')
  })

  it('does not redial a failed application node', () => {
    expect(linksOf('d1', 'd1 d2 a', ['d2'])).toBe('hubs hubs')
    expect(linksOf('d1', 'd1 d2 a', ['a'])).toBe('hubs on-demand')
  })
})
