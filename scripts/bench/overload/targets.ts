/** Judges each setup of nodes by its rate as a multiple of the release's in the same rounds. */
import { medianOf } from '../../sim/statistics.ts'
import { judge, type Verdict } from '../verdict.ts'
import type { Peak } from './closed-loop.ts'
import type { Setup, Workload } from './workloads.ts'

/** The setup with one server. */
export const PEERS: Readonly<Record<Workload, Setup>> = {
  pages: 'server',
  begin: 'server',
  foreign: 'server',
  scans: 'pgbouncer',
  duckdb: 'duckdb-one',
  written: 'written-one',
}

/** Targets as multiples of the rate of one server, by workload and setup. */
const TARGETS: Readonly<Record<string, number>> = {
  'pages mesh': 1.1,
  'begin mesh': 1.1,
  'duckdb duckdb': 2.2,
}

type Judged = Pick<
  Peak,
  'workload' | 'setup' | 'isRelease' | 'rates' | 'stale' | 'checks' | 'errors'
>

export function judgePeaks(peaks: readonly Judged[]): Verdict[] {
  return peaks.flatMap((peak) => {
    const { workload, setup, rates, stale, checks, errors } = peak
    // Pgpool-II does not promise fresh reads, but its errors would spoil the comparison.
    const isSound = errors === 0 && checks > 0 && (stale === 0 || setup === 'pgpool')
    const text = `${workload}, ${setup}: ${errors} errors, and ${stale} stale reads of ${checks}`
    if (!isSound) return [{ text, isLoss: true }]
    if (peak.isRelease === true) return []
    const others = peaks.filter((other) => other.workload === workload)
    const ratioTo = (other: Judged): number =>
      medianOf(rates.map((rate, round) => rate / (other.rates[round] ?? NaN)))
    return others.flatMap((other) => {
      const name = `${workload}, ${setup} to`
      if (other.setup === setup && other.isRelease === true)
        return judge(`${name} the release`, ratioTo(other), { better: 'higher', baseline: 1 })
      const target = TARGETS[`${workload} ${setup}`]
      if (target !== undefined && other.setup === PEERS[workload] && other.isRelease !== true)
        return judge(`${name} one server`, ratioTo(other), { better: 'higher', target })
      return []
    })
  })
}
