/** Late answers beside one slow node, in virtual time. A seed gives the same figures everywhere. */
import { positive, readFlags } from '../../flags.ts'
import { medianOf } from '../../sim/statistics.ts'
import { judge, report, showFigure } from '../verdict.ts'
import type { Routing } from './bench.ts'
import { runTail } from './tail.ts'

/** The late answers of 0.5.0, divided by those of plain least connections. */
const PUBLISHED_RATIO = 0.07 / 0.7
const usage = `npm run bench -- tail [flags]

Counts the answers that take over a second, while one of eleven nodes is slow.

  --seeds N  runs of each strategy (default 15)
  --check    exit with 1 if the lead over plain least connections has shrunk since the release`
const { values: flags } = readFlags(usage, {
  options: { seeds: { type: 'string', default: '15' }, check: { type: 'boolean', default: false } },
})
const seeds = positive('seeds', flags.seeds)

async function latePercent(strategy: Routing['strategy']): Promise<number> {
  const percents: number[] = []
  for (let seed = 1; seed <= seeds; seed++) {
    const { within = NaN } = await runTail({ shape: 'mesh', strategy, measuredMs: 60_000 }, seed)
    percents.push(100 * (1 - within))
  }
  process.stdout.write(`${strategy}: ${showFigure(medianOf(percents))} % late\n`)
  return medianOf(percents)
}

await latePercent('plain round robin')
const ratio = (await latePercent('nearest')) / (await latePercent('plain least connections'))
const bounds = { better: 'lower', baseline: PUBLISHED_RATIO } as const
report(judge('late answers, to least connections', ratio, bounds), flags)
