import { describe, expect, it } from 'vitest'
import {
  type NameClaim,
  NameRegistry,
  type NameEffect,
} from '../../../../../../src/mesh/membership/core/members/names.ts'

const claim = (
  peerId: string,
  heldSinceMs: number,
  changes: Partial<NameClaim> = {},
): NameClaim => ({ peerId, name: 'db1', heldSinceMs, isLiving: true, ...changes })

function registryOf(...claims: readonly NameClaim[]): NameRegistry {
  const registry = new NameRegistry()
  for (const each of claims) registry.handleClaim(0, each)
  return registry
}

describe('a name', () => {
  it('is kept by the member that has held it longest, and reported', () => {
    const registry = registryOf(claim('12D3KooWyounger', 200))
    expect(registry.handleClaim(1, claim('12D3KooWolder', 100))).toEqual([
      { kind: 'name-conflict', name: 'db1', keeper: '12D3KooWolder', others: ['12D3KooWyounger'] },
    ])
    expect([
      registry.shownName('12D3KooWolder', 'db1'),
      registry.shownName('12D3KooWyounger', 'db1'),
    ]).toEqual(['db1', 'db1~ounger'])
    expect([registry.isContested('db1'), registry.isContested('db2')]).toEqual([true, false])
  })

  it('goes to the same member whatever the order of the news', () => {
    const claims = [
      claim('c', 100),
      claim('a', 100),
      claim('b', 50),
      claim('d', 10, { isLiving: false }),
    ]
    const keepers = claims.map((_, index) =>
      registryOf(...claims.slice(index), ...claims.slice(0, index)).keeperOf('db1'),
    )
    expect(keepers).toEqual(['b', 'b', 'b', 'b'])
    expect(registryOf(claim('c', 100), claim('a', 100)).keeperOf('db1')).toBe('a')
  })

  it('is not held by the dead against the living: a node that lost its data folder gets its name back', () => {
    const registry = registryOf(claim('old', 100))
    expect(registry.handleClaim(1, claim('new', 900))).toMatchObject([
      { kind: 'name-conflict', keeper: 'old' },
    ])
    expect(registry.handleClaim(2, claim('old', 100, { isLiving: false }))).toEqual([
      { kind: 'name-conflict-ended', name: 'db1', keeper: 'new' },
    ])
    expect([registry.shownName('new', 'db1'), registry.shownName('old', 'db1')]).toEqual([
      'db1',
      'db1~old',
    ])
    expect(registry.handleClaim(3, claim('old', 100))).toMatchObject([
      { kind: 'name-conflict', keeper: 'old', others: ['new'] },
    ])
  })

  it('is free again when its bearer has gone', () => {
    const registry = registryOf(claim('a', 1), claim('b', 2))
    expect(registry.forget(3, 'a')).toEqual([
      { kind: 'name-conflict-ended', name: 'db1', keeper: 'b' },
    ])
    expect(registry.forget(4, 'b')).toEqual([])
    expect([
      registry.keeperOf('db1'),
      registry.shownName('b', 'db1'),
      registry.forget(5, 'b'),
    ]).toEqual([null, 'db1', []])
  })

  it('is given up by a member that takes another', () => {
    const registry = registryOf(claim('a', 1), claim('b', 2))
    expect(registry.handleClaim(3, claim('b', 3, { name: 'db2' }))).toEqual([
      { kind: 'name-conflict-ended', name: 'db1', keeper: 'a' },
    ])
    expect(registry.shownName('b', 'db2')).toBe('db2')
  })

  it('is not reported twice about the same members, but when another one comes', () => {
    const registry = registryOf(claim('a', 1), claim('b', 2))
    expect(registry.handleClaim(3, claim('b', 2))).toEqual([])
    expect(registry.handleClaim(4, claim('c', 3))).toMatchObject([
      { kind: 'name-conflict', others: ['b', 'c'] },
    ])
  })

  it('that thousands claim costs a few comparisons each, and is reported anew only when the first ones change', () => {
    let looks = 0
    const count = 2_000
    const effects: NameEffect[] = []
    const registry = new NameRegistry()
    for (let index = 0; index < count; index++) {
      const heldSinceMs = ((index * 1_237) % count) + 100
      const one = {
        peerId: `p${index}`,
        name: 'db1',
        isLiving: true,
        get heldSinceMs() {
          looks++
          return heldSinceMs
        },
      }
      effects.push(...registry.handleClaim(0, one))
    }
    expect(looks).toBeLessThan(count * 4 * Math.ceil(Math.log2(count)))
    expect(effects.length).toBeLessThan(count / 10)
    expect(registry.handleClaim(1, claim('first', 1))).toMatchObject([{ keeper: 'first' }])
    expect(registry.handleClaim(2, claim('last', 1e9))).toEqual([])
    for (let index = 0; index < count; index++) registry.forget(3, `p${index}`)
    expect([registry.keeperOf('db1'), registry.forget(4, 'last')]).toEqual([
      'first',
      [{ kind: 'name-conflict-ended', name: 'db1', keeper: 'first' }],
    ])
  })

  it('of a stranger that the registry has not heard of is marked when a member has it', () => {
    expect(registryOf(claim('a', 1)).shownName('12D3KooWstranger', 'db1')).toBe('db1~ranger')
  })
})
