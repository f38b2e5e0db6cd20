import { describe, expect, it } from 'vitest'
import { WarmPeers } from '../../../../../../src/queries/routing/core/feedback/warm-peers.ts'

function warmth(
  warm: WarmPeers,
  nowMs: number,
  tables: readonly string[],
  database = 'db',
): Record<string, number> | null {
  const known = warm.warmth(nowMs, database, tables)
  return known === null ? null : Object.fromEntries(known)
}

describe('peers with warm tables', () => {
  it('are warm by the share of tables that they have read', () => {
    const warm = new WarmPeers()
    warm.handleRead(0, 'db', ['a', 'b'], 'p')
    warm.handleRead(0, 'db', ['b'], 'q')
    expect(warmth(warm, 1, ['a', 'b'])).toEqual({ p: 1, q: 0.5 })
    expect(warmth(warm, 1, ['b'])).toEqual({ p: 1, q: 1 })
    expect(warmth(warm, 1, ['c'])).toBeNull()
    expect(warmth(warm, 1, [])).toBeNull()
    expect(warmth(warm, 1, ['a'], 'other')).toBeNull()
  })

  it('grow cold after ten minutes without a read', () => {
    const warm = new WarmPeers()
    warm.handleRead(0, 'db', ['a'], 'p')
    warm.handleRead(300_000, 'db', ['a'], 'q')
    expect(warmth(warm, 600_000, ['a'])).toEqual({ p: 1, q: 1 })
    expect(warmth(warm, 600_001, ['a'])).toEqual({ q: 1 })
    expect(warmth(warm, 900_001, ['a'])).toBeNull()
  })

  it('are cold when they return to the mesh', () => {
    const warm = new WarmPeers()
    warm.handleRead(0, 'db', ['a'], 'p')
    warm.handlePeerDown(1, 'p')
    expect(warmth(warm, 2, ['a'])).toBeNull()
  })

  it('are limited in number, and the oldest are dropped', () => {
    const warm = new WarmPeers()
    warm.handleRead(0, 'db', ['first'], 'p')
    for (let i = 0; i < 999; i++) warm.handleRead(1, 'db', [`t${i}`], 'p')
    warm.handleRead(2, 'db', ['first'], 'p')
    warm.handleRead(3, 'db', ['one more'], 'p')
    expect(warmth(warm, 4, ['t1'])).toEqual({ p: 1 })
    expect(warmth(warm, 4, ['t0'])).toBeNull()
    expect(warmth(warm, 4, ['first'])).toEqual({ p: 1 })
    for (let i = 0; i < 20; i++) warm.handleRead(5, 'db', ['first'], `peer${i}`)
    expect(Object.keys(warmth(warm, 6, ['first']) ?? {})).toEqual(
      Array.from({ length: 16 }, (_, index) => `peer${index + 4}`),
    )
    warm.handleRead(7, 'db', ['x'.repeat(1_000)], 'p')
    expect(warmth(warm, 8, ['x'.repeat(1_000)])).toBeNull()
  })
})
