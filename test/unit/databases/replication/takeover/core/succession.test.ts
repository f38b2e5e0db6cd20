import { expect, it } from 'vitest'
import {
  piecesAfter,
  placeOf,
} from '../../../../../../src/databases/replication/takeover/core/log-tail.ts'
import { isBeyond } from '../../../../../../src/databases/replication/takeover/core/record.ts'
import {
  byFitness,
  byFreshness,
  hasUnmerged,
  historyAfter,
  type Left,
  yieldOf,
} from '../../../../../../src/databases/replication/takeover/core/succession.ts'
import { switchPointOf, HELD, MARK, recordOf } from './fixtures.ts'

const AHEAD = { ...MARK, logBytes: 101 }
const history = { identity: '1', epoch: 2, run: 'run', reserved: 99, ended: [], origin: null }

it('ranks by epoch, state, capacity, distance and name, in that order', () => {
  const worst = { peerId: 'z', epoch: 1, sequence: 1, capacity: 1, roundTripMs: null }
  const ranked = [
    { epoch: 2, sequence: 0 },
    { sequence: 2 },
    { capacity: 2 },
    { roundTripMs: 1 },
    { roundTripMs: 9, peerId: 'b' },
    { peerId: 'a' },
    {},
  ].map((fields) => ({ ...worst, ...fields }))
  for (const [at, better] of ranked.entries())
    for (const worse of ranked.slice(at + 1))
      expect([byFreshness(better, worse) < 0, byFreshness(worse, better) > 0]).toEqual([true, true])
  expect(byFitness({ ...worst, sequence: 0, capacity: 2 } as typeof worst, worst)).toBeLessThan(0)
})

it.each([
  [true, 3, 1_000_050, 1_000_050],
  [false, 4, 2_000_050, 50],
])(
  'continues the history after a takeover that is lossless: %s',
  (isLossless, epoch, reserved, sequence) => {
    expect(historyAfter(switchPointOf({ isLossless, nextEpoch: epoch }), HELD, 'next')).toEqual({
      identity: '1',
      epoch,
      run: 'next',
      reserved,
      ended: [{ run: 'run', sequence, mark: null }],
      origin: null,
      isAgreed: true,
    })
  },
)

it.each([
  [false, 2, 50, false],
  [false, 2, 51, true],
  [true, 2, 51, false],
  [false, 1, 51, false],
  [true, 3, 1, true],
])(
  'a takeover that is lossless (%s) leaves epoch %i, state %i behind: %s',
  (isLossless, epoch, sequence, isLeft) => {
    expect(isBeyond(switchPointOf({ isLossless }), { epoch, sequence })).toBe(isLeft)
  },
)

const restarted = (mark: typeof MARK | null, run = 'run') => ({
  ...history,
  run: 'later',
  ended: [
    { run: 'first', sequence: 1, mark },
    { run: 'second', sequence: 1, mark },
    { run, sequence: 99, mark },
  ],
})

it.each<[string, Partial<Left>, boolean]>([
  ['is at the takeover', {}, false],
  ['is beyond it', { mark: AHEAD }, true],
  ['has only a later checkpoint', { mark: AHEAD, completeAt: { run: 'run', sequence: 50 } }, false],
  ['has a later commit', { mark: AHEAD, completeAt: { run: 'run', sequence: 51 } }, true],
  ['was complete in another run', { mark: AHEAD, completeAt: { run: 'other', sequence: 1 } }, true],
  ['was only opened again', { history: restarted(MARK), mark: AHEAD, hasWritten: false }, false],
  ['was written after a restart', { history: restarted(MARK) }, true],
  ['was beyond it at a restart', { history: restarted(AHEAD), hasWritten: false }, true],
  ['was another file at a restart', { history: restarted(null), hasWritten: false }, true],
  ['has had two runs since', { history: restarted(MARK, 'other'), hasWritten: false }, true],
  ['was never written', { hasWritten: false }, false],
  [
    'was never written in this run',
    { history: { ...restarted(AHEAD, 'other'), run: 'run' }, hasWritten: false },
    false,
  ],
])('a deposed file that %s', (_, fields, isKept) => {
  const record = recordOf({
    cuts: [
      switchPointOf({ epoch: 1, nextEpoch: 2 }),
      switchPointOf(),
      switchPointOf({ epoch: 3, nextEpoch: 4 }),
    ],
  })
  expect(hasUnmerged(record, { history, mark: MARK, hasWritten: true, ...fields })).toBe(isKept)
})

it.each([
  [[]],
  [[switchPointOf({ mark: null })]],
  [[switchPointOf(), switchPointOf({ nextEpoch: 4 }), switchPointOf({ epoch: 4, nextEpoch: 5 })]],
])('keeps a deposed file in doubt: %j', (cuts) => {
  expect(hasUnmerged(recordOf({ cuts }), { history, mark: MARK, hasWritten: true })).toBe(true)
})

const LOSSY = switchPointOf({ isLossless: false, sequence: 49 })

it.each([
  [[], 2, null],
  [[], 3, { isAhead: true, keepsAside: false }],
  [[switchPointOf()], 0, { isAhead: false, keepsAside: false }],
  [[LOSSY, switchPointOf({ epoch: 3, nextEpoch: 4 })], 0, { isAhead: true, keepsAside: true }],
  [[LOSSY], 3, { isAhead: true, keepsAside: false }],
])('a follower yields to %j, deposed in epoch %i', (cuts, deposedIn, verdict) => {
  expect(yieldOf(recordOf({ cuts }), HELD, deposedIn)).toEqual(verdict)
})

it('finds the place of a state in its log, and no piece that adds nothing', () => {
  const description = { kind: 'duckdb', root: 'a.duckdb' }
  const files = new Map([
    ['a.duckdb', { size: 1, hashes: ['head'] }],
    ['a.duckdb.wal', { size: 2, hashes: [] }],
  ])
  const stateOf = (some: unknown) => ({ stamp: HELD, description, files: some }) as never
  const place = placeOf(stateOf(files))
  expect([place, placeOf(stateOf(new Map()))]).toEqual([
    { run: 'run', head: 'head', logBytes: 2 },
    { run: 'run', head: '', logBytes: 0 },
  ])
  const next = { ...place, bytes: Uint8Array.of(3) }
  const others = [
    { ...next, logBytes: 1 },
    { ...next, run: 'other' },
    { ...next, head: 'other' },
    { ...next, logBytes: 3 },
  ]
  expect(piecesAfter(place, others)).toEqual([])
  expect(piecesAfter(place, [...others, next])).toEqual([next])
})
