/** The mean time of a read on generated layouts. A seed gives the same figures everywhere. */
import { positive, readFlags } from '../../../flags.ts'
import { CHECKOUT } from '../../../lab/lab-node.ts'
import { medianOf, quantileOf } from '../../../sim/statistics.ts'
import { FLAGS } from '../../beside-release.ts'
import { otherBuild } from '../../other-build.ts'
import { judge, report, showFigure } from '../../verdict.ts'
import { layoutOf } from './layout.ts'
import { PLAIN_POLICIES } from './plain-policies.ts'
import { routerOf } from './router-policy.ts'
import { runLayout } from './run.ts'

/** The bounds on the ratio to the best other policy: in 95 % of the layouts, and in all. */
const TARGETS = [
  { quantile: 0.95, ratio: 1.15 },
  { quantile: 1, ratio: 1.5 },
]
/** A policy with more stray reads breaks the rule "local first", and sets no standard. */
const STRAY_RATIO_MAX = 0.1
const usage = `npm run bench -- layouts [flags]

Runs the router on generated layouts, beside the release's router and plain policies.
Tune on the odd seeds only, and report the even ones.

  --layouts N      the number of layouts (default 200)
  --tuning         use the odd seeds, and print each layout that misses
  --against BUILD  a built checkout, or a release (default ${FLAGS.against.default})
  --check          exit with 1 on a loss to the release`
const { values: flags } = readFlags(usage, {
  options: {
    layouts: { type: 'string', default: '200' },
    tuning: { type: 'boolean', default: false },
    against: FLAGS.against,
    check: FLAGS.check,
  },
})
const count = positive('layouts', flags.layouts)
const policies = Object.entries({
  'this checkout': await routerOf(CHECKOUT),
  'the release': await routerOf(await otherBuild(flags.against)),
  ...PLAIN_POLICIES,
})

/** For each layout, each policy's time as a multiple of the best that is not this checkout's. */
const rows = Array.from({ length: count }, (_, index) => {
  const layout = layoutOf(2 * index + (flags.tuning ? 1 : 2))
  const outcomes = policies.map(([, policy]) => runLayout(layout, policy))
  const timesMs = outcomes.map(({ meanMs }) => meanMs)
  const allowed = outcomes.slice(1).filter(({ strayRatio }) => strayRatio <= STRAY_RATIO_MAX)
  const ratios = timesMs.map((ms) => ms / Math.min(...allowed.map(({ meanMs }) => meanMs)))
  if (flags.tuning && TARGETS.some(({ ratio }) => (ratios[0] as number) > ratio))
    process.stdout.write(`${timesMs.map(showFigure).join(', ')} ms: ${JSON.stringify(layout)}\n`)
  if ((index + 1) % 20 === 0) process.stderr.write(`${index + 1} of ${count} layouts\n`)
  return ratios
})
const ratiosOf = (policy: number): number[] => rows.map((row) => row[policy] as number)

for (const [at, [name]] of policies.entries()) {
  const ratios = ratiosOf(at)
  const figures = [medianOf(ratios), quantileOf(ratios, 0.95), Math.max(...ratios)]
  const [median, most, worst] = figures.map(showFigure)
  process.stdout.write(`${name}: median ${median}, 95 % within ${most}, worst ${worst}\n`)
}
for (const { quantile, ratio } of TARGETS) {
  const within = ratiosOf(0).filter((one) => one <= ratio).length
  const [own, baseline] = [0, 1].map((policy) => quantileOf(ratiosOf(policy), quantile))
  const name = `${within} of ${count} layouts are within ${ratio}; percentile ${100 * quantile}`
  report(judge(name, own as number, { better: 'lower', baseline, target: ratio }), flags)
}
