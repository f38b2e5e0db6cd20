import { describe, expect, it } from 'vitest'
import {
  BLOCK_BYTES,
  blockCount,
  blockRange,
} from '../../../../src/databases/replication/core/blocks.ts'
import {
  chooseBlockPeers,
  chooseSource,
  type PeerCopy,
} from '../../../../src/databases/replication/core/choose-peers.ts'
import {
  ChangedFiles,
  changesBetween,
} from '../../../../src/databases/replication/core/file-changes.ts'
import { statesToDrop } from '../../../../src/databases/replication/core/kept-states.ts'
import type { Files } from '../../../../src/databases/replication/core/state.ts'
import { TransferPace } from '../../../../src/databases/replication/core/transfer-pace.ts'

const folder = { kind: 'folder', root: 'shop' } as const
const entry = (...hashes: string[]) => ({ size: hashes.length * BLOCK_BYTES, hashes })

function apply(before: Files, after: Files): Files {
  const changed = new ChangedFiles(before)
  for (const change of changesBetween(before, after)) changed.add(change)
  return changed.finish(folder, true)
}

describe('blocks', () => {
  it('lie where DuckDB has its own, after the headers', () => {
    const layout = { kind: 'duckdb', root: 'a.duckdb' } as const
    const size = 12_288 + BLOCK_BYTES
    expect(blockCount(layout, 'a.duckdb', size)).toBe(2)
    expect(blockRange(layout, 'a.duckdb', size, 0)).toEqual({ offset: 0, length: 12_288 })
    expect(blockRange(layout, 'a.duckdb', size, 1)).toEqual({ offset: 12_288, length: BLOCK_BYTES })
    expect(blockRange(layout, 'a.duckdb.wal', size, 1)).toEqual({
      offset: BLOCK_BYTES,
      length: 12_288,
    })
  })
})

describe('changes of files', () => {
  it('name only what differs, and lead to the new files', () => {
    const many = Array.from({ length: 2_500 }, (_, index) => `h${index}`)
    const same = entry('s')
    const before = new Map([
      ['shop/same', same],
      ['shop/gone', entry('g')],
      ['shop/a', entry('1', '2', '3')],
    ])
    const after = new Map([
      ['shop/same', same],
      ['shop/a', entry('1', 'x')],
      ['shop/empty', entry()],
      ['shop/new', entry(...many)],
    ])
    expect(
      [...changesBetween(before, after)].map(({ file, blocks }) => `${file} ${blocks.length}`),
    ).toEqual([
      'shop/gone 0',
      'shop/a 1',
      'shop/empty 0',
      'shop/new 1024',
      'shop/new 1024',
      'shop/new 452',
    ])
    expect(apply(before, after)).toEqual(after)
  })

  it.each(['shop/../a', '/shop/a', 'other/a', 'shop', 'shop//a', 'shop/a\\..\\b', 'shop/.'])(
    'refuse the path %s',
    (file) => {
      expect(() => apply(new Map(), new Map([[file, entry('1')]]))).toThrow('outside')
    },
  )
})

describe('the choice of peers', () => {
  const copy = (peerId: string, more: Partial<PeerCopy> = {}): PeerCopy => ({
    peerId,
    name: peerId,
    isUp: true,
    takesWrites: false,
    role: 'plain',
    identity: null,
    roundTripMs: 1,
    ...more,
  })

  it('prefers the primary to a copy made by hand, even when it is down', () => {
    const copies = [
      copy('a'),
      copy('b', { takesWrites: true, isUp: false }),
      copy('c', { role: 'follower' }),
    ]
    expect(chooseSource(copies, null)?.peerId).toBe('b')
    expect(chooseSource([copy('b'), copy('a')], null)?.peerId).toBe('a')
    expect(chooseSource([copy('a'), copy('b', { role: 'source', isUp: false })], 'b')?.peerId).toBe(
      'b',
    )
  })

  it('asks near followers before a far source, and waits only for lower PeerIds', () => {
    const followers = [
      copy('a', { roundTripMs: 2 }),
      copy('c'),
      copy('d', { roundTripMs: 70 }),
      copy('e', { identity: '9' }),
    ].map((one) => ({ ...one, role: 'follower' as const }))
    expect(chooseBlockPeers(followers, copy('s', { roundTripMs: 80 }), '1', 'b')).toEqual([
      { peerId: 'c', mayWait: false },
      { peerId: 'a', mayWait: true },
      { peerId: 's', mayWait: false },
    ])
    expect(chooseBlockPeers(followers, copy('s'), '1', 'b')).toHaveLength(1)
  })
})

describe('the pace of a transfer', () => {
  it('keeps the bytes that travel within the limit', () => {
    const pace = new TransferPace(1e6)
    let nowMs = 0
    for (let block = 0; block < 100; block++) {
      nowMs += Math.max(0, pace.delayMs(nowMs))
      pace.handleRequest(nowMs, 200_000)
      pace.handleAnswer(nowMs, 200_000, 100_000)
    }
    expect(nowMs).toBe(9_800)
    expect(pace.mayCompress(0)).toBe(true)
  })

  it('compresses on a slow link, but neither after a hiccup nor for ever', () => {
    const pace = new TransferPace(null)
    let nowMs = 0
    const fetch = (blocks: number, eachMs: number, wireBytes = BLOCK_BYTES): boolean => {
      for (let block = 0; block < blocks; block++) {
        pace.handleRequest(nowMs, BLOCK_BYTES)
        pace.handleAnswer((nowMs += eachMs), BLOCK_BYTES, wireBytes)
      }
      return pace.mayCompress(0)
    }
    expect(fetch(10, 20)).toBe(false)
    expect(fetch(20, 20)).toBe(true)
    expect(fetch(511, 5, BLOCK_BYTES / 2)).toBe(true)
    expect(fetch(1, 5, BLOCK_BYTES / 2)).toBe(false)
  })
})

describe('kept states', () => {
  const DAY_MS = 86_400_000

  it('thin out with their age, and expire', () => {
    let times: number[] = []
    for (let nowMs = 0; nowMs <= 2 * DAY_MS; nowMs += 30_000) {
      times.push(nowMs)
      const dropped = new Set(statesToDrop(times, nowMs, DAY_MS))
      times = times.filter((_, index) => !dropped.has(index))
    }
    expect(times.length).toBeLessThan(600)
    expect(times[0]).toBeLessThanOrEqual(DAY_MS)
    expect(times[1]).toBeGreaterThanOrEqual(DAY_MS)
    expect(times.at(-1)).toBe(2 * DAY_MS)
  })

  it('keep a state that lasted long, and the newest however old', () => {
    expect(statesToDrop([0, 1_000, 2_000, 3_600_000], 7_200_000, DAY_MS)).toEqual([1])
    expect(statesToDrop([0], 9 * DAY_MS, DAY_MS)).toEqual([])
  })
})
