import { describe, expect, it } from 'vitest'
import { decodeHints, encodeHints, HINT_TEXT_CHARACTERS_MAX } from '../../../src/sql/hints.ts'

describe('hints as text', () => {
  it.each([
    ['', {}],
    ['local-only', { localOnly: true, preferRemote: false }],
    [
      'prefer-remote, zone=eu-west/r1, max-staleness=5000ms, strategy=peak-ewma, priority=high, session=cart:42',
      {
        localOnly: false,
        preferRemote: true,
        zone: 'eu-west/r1',
        maxStalenessMs: 5_000,
        strategy: 'peak-ewma',
        priority: 'high',
        session: 'cart:42',
      },
    ],
    ['label=gpu, label=tier:2', { labels: ['gpu', 'tier:2'] }],
  ] as const)('are read and written: %s', (text, hints) => {
    expect(decodeHints(text)).toEqual(hints)
    expect(encodeHints(hints)).toBe(text)
  })

  it.each([0, 0.25, 1e-9, 1e300, Infinity])('can hold a staleness of %d ms', (maxStalenessMs) => {
    expect(decodeHints(encodeHints({ maxStalenessMs })).maxStalenessMs).toBe(
      maxStalenessMs < 0.001 ? 0 : Math.min(maxStalenessMs, Number.MAX_SAFE_INTEGER),
    )
  })

  it('may say the same twice, with spaces and empty words', () => {
    expect(decodeHints(' zone = eu ,, local-only,zone=eu, local-only,')).toEqual({
      zone: 'eu',
      localOnly: true,
      preferRemote: false,
    })
  })

  it.each([
    ['lcal-only', '"lcal-only" is no hint'],
    ['=', '"" is no hint'],
    ['local-only=yes', 'takes no value'],
    ['zone', 'takes a datacenter'],
    ['label', 'takes a key'],
    ['label=1gpu', 'takes a key'],
    ['zone=a/b/c', 'takes a datacenter'],
    ['max-staleness=5', 'takes a duration'],
    ['priority=urgent', 'takes one of critical, high, normal, low'],
    ['session=a b', 'takes letters'],
    [`session=${'x'.repeat(129)}`, 'at most 128'],
    ['x'.repeat(HINT_TEXT_CHARACTERS_MAX + 1), 'at most 1024'],
    ['pinned-to=x', 'is no hint'],
    [
      'local-only, prefer-remote',
      'the hints contradict each other: local-only keeps the query here, prefer-remote sends it away',
    ],
    ['prefer-remote,local-only', 'contradict each other'],
    ['zone=eu, zone=us', 'the hints contradict each other: zone is both eu and us'],
    ['session=a, priority=low, session=b', 'session is both a and b'],
  ])('are refused: %s', (text, message) => {
    expect(() => decodeHints(text)).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        message: expect.stringContaining(message) as string,
        details: { started: 'no' },
      }) as Error,
    )
  })
})
