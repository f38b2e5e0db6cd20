import { expect, it } from 'vitest'
import { judgePeaks } from '../../../scripts/bench/overload/targets.ts'

const sound = { workload: 'begin', stale: 0, checks: 50, errors: 0 } as const

it.each([
  ['the target, beside stale reads of Pgpool-II', {}, { stale: 9 }, true],
  ['a lower rate', { perSecond: 119 }, {}, false],
  ['a stale read', { stale: 1 }, {}, false],
  ['no check for stale reads', { checks: 0 }, {}, false],
  ['an error of the other setup', {}, { errors: 1 }, false],
  ['no answer from the other setup', {}, { perSecond: 0 }, false],
])('judges a closed loop with %s', (_, own, theirs, expected) => {
  const checks = judgePeaks([
    { ...sound, workload: 'pages', setup: 'pgpool', perSecond: 1 },
    { ...sound, setup: 'pgpool', perSecond: 100, ...theirs },
    { ...sound, setup: 'direct', perSecond: 120, ...own },
  ])
  expect(checks.every(({ isMet }) => isMet)).toBe(expected)
})
