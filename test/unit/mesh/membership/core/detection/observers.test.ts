import { describe, expect, it } from 'vitest'
import { MemberTable } from '../../../../../../src/mesh/membership/core/members/member-table.ts'
import {
  hashPeerId,
  observersOf,
} from '../../../../../../src/mesh/membership/core/detection/observers.ts'
import { signed } from '../fixtures.ts'

function tableOf(peerIds: readonly string[]): MemberTable {
  const table = new MemberTable()
  for (const peerId of peerIds) table.add(0, signed(peerId, 1), 'alive')
  return table
}

const names = Array.from({ length: 200 }, (_, index) => `12D3KooWobserver${index}`)

/** The observers as node `self` computes them. */
function computed(self: string, subject: string, all: readonly string[], count: number): string[] {
  const table = tableOf(all.filter((name) => name !== self))
  return observersOf(
    { peerId: subject, hash: hashPeerId(subject) },
    { peerId: self, hash: hashPeerId(self) },
    table.active.items,
    count,
  )
}

describe('observers', () => {
  it('are the same at every node, and never include the subject', () => {
    const [subject = '', one = '', two = '', three = ''] = names
    const seen = [one, two, three].map((self) => computed(self, subject, names, 10))
    expect(seen[1]).toEqual(seen[0])
    expect(seen[2]).toEqual(seen[0])
    expect(new Set(seen[0]).size).toBe(10)
    expect(seen[0]).not.toContain(subject)
  })

  it('are all other members in a small mesh', () => {
    expect([...computed('b', 'a', ['a', 'b', 'c', 'd'], 10)].sort()).toEqual(['b', 'c', 'd'])
  })

  it('change only where a member came or went', () => {
    const [subject = '', self = ''] = names
    const before = computed(self, subject, names, 10)
    const gone = before.find((peerId) => peerId !== self) ?? ''
    const after = computed(
      self,
      subject,
      names.filter((name) => name !== gone),
      10,
    )
    expect(before.filter((peerId) => !after.includes(peerId))).toEqual([gone])
  })

  it('spread evenly over the mesh', () => {
    const load = new Map<string, number>()
    for (const subject of names)
      for (const observer of computed(
        names.find((name) => name !== subject) ?? '',
        subject,
        names,
        10,
      ))
        load.set(observer, (load.get(observer) ?? 0) + 1)
    const counts = [...load.values()]
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(2000)
    expect(load.size).toBe(200)
    // Binomial with mean 10, deviation 3.1: six deviations.
    expect(Math.max(...counts)).toBeLessThanOrEqual(29)
  })
})
