import { describe, expect, it } from 'vitest'
import {
  formatAddress,
  formatAge,
  formatPercent,
  formatShare,
} from '../../../../src/cli/output/format.ts'
import { formatDuration } from '../../../../src/base/core/duration-text.ts'
import { cutToWidth, displayWidth } from '../../../../src/cli/output/display-width.ts'

describe('format', () => {
  it.each([
    [0, '0ms'],
    [0.42, '0.4ms'],
    [9.96, '10ms'],
    [45.2, '45ms'],
    [999.4, '999ms'],
    [999.6, '1s'],
    [1_250, '1.3s'],
    [59_960, '1m 0s'],
    [65_000, '1m 5s'],
    [7_800_000, '2h 10m'],
    [356_400_000, '4d 3h'],
  ])('%d ms is %s', (ms, text) => {
    expect(formatDuration(ms)).toBe(text)
  })

  it('writes missing values as a dash', () => {
    expect([formatPercent(null), formatAge(null, 5)]).toEqual(['–', '–'])
  })

  it('shows a time in the future as now', () => {
    expect(formatAge(2_000, 1_000)).toBe('now')
  })

  it('writes shares, also of an empty total', () => {
    expect([formatShare(0, 0), formatShare(1, 3)]).toEqual(['0 (0%)', '1 (33%)'])
  })

  it.each([
    ['/ip4/1.2.3.4/tcp/5/p2p/12D', '1.2.3.4:5'],
    ['/ip6/::1/tcp/5', '[::1]:5'],
    ['/dns4/a.b/tcp/5', 'a.b:5'],
    ['/ip4/1.2.3.4/udp/5', '/ip4/1.2.3.4/udp/5'],
  ])('%s is shown as %s', (multiaddr, text) => {
    expect(formatAddress(multiaddr)).toBe(text)
  })
})

describe('display width', () => {
  it.each([
    ['abc', 3],
    ['日本', 4],
    ['é', 1],
    ['e\u0301', 1],
    ['👩‍👩‍👧', 2],
    ['❤️', 2],
    ['1️⃣', 2],
    ['🇩🇪', 2],
    ['한국어', 6],
    ['ÄЖΩ', 3],
    ['–', 1],
    ['', 0],
  ])('%s is %d columns wide', (text, width) => {
    expect(displayWidth(text)).toBe(width)
  })

  it.each([
    ['abcdef', 4, 'abc…'],
    ['日本語', 5, '日本…'],
    ['日本語', 4, '日…'],
  ])('%s cut to %d', (text, width, cut) => {
    expect(cutToWidth(text, width)).toBe(cut)
  })
})
