import { expect, it } from 'vitest'
import { judgePeaks } from '../../../../scripts/bench/overload/targets.ts'

const sound = { workload: 'begin', stale: 0, checks: 50, errors: 0 } as const

it.each([
  ["nearly the release's rate", {}, {}, false],
  ['a lower rate', { rates: [7] }, {}, true],
  ['a stale read', { stale: 1 }, {}, true],
  ['no check for stale reads', { checks: 0 }, {}, true],
  ['an error of the peer', {}, { errors: 1 }, true],
  ['no answer from the peer', {}, { rates: [0] }, true],
])('judges a closed loop with %s', (_, own, theirs, expected) => {
  const verdicts = judgePeaks([
    { ...sound, workload: 'pages', setup: 'server', rates: [1] },
    { ...sound, setup: 'pgpool', rates: [11], stale: 9 },
    { ...sound, setup: 'server', rates: [10], ...theirs },
    { ...sound, setup: 'mesh', rates: [9], ...own },
    { ...sound, setup: 'mesh', rates: [10], isRelease: true },
  ])
  expect(verdicts.some(({ isLoss }) => isLoss)).toBe(expected)
})
