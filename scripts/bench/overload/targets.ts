/** The targets of `--check`. */
import type { Peak } from './closed-loop.ts'
import type { Setup, Workload } from './workloads.ts'

export interface Check {
  readonly what: string
  readonly isMet: boolean
}

/** The least rate of one setup, as a multiple of another's. */
type Target = readonly [setup: Setup, other: Setup, ratio: number]

export const RAMP_TARGETS = [
  ['mesh', 'pgbouncer', 2],
  ['mesh', 'pgpool', 1],
  ['mesh-primary', 'pgbouncer', 2],
  ['duckdb', 'duckdb-one', 2],
  ['written', 'written-one', 1.5],
] as const satisfies readonly Target[]

const PAGE_TARGETS: readonly Target[] = [
  ['direct', 'pgpool', 1.2],
  ['direct-alone', 'pgpool', 1],
  ['mesh', 'server', 1.2],
  ['mesh-primary', 'local-only', 1],
]

const LOOP_TARGETS: Readonly<Record<Workload, readonly Target[]>> = {
  pages: PAGE_TARGETS,
  begin: PAGE_TARGETS,
  scans: [['mesh', 'pgbouncer', 2.3]],
  duckdb: [['duckdb', 'duckdb-one', 2]],
  written: [['written', 'written-one', 1.5]],
}

type Judged = Pick<Peak, 'workload' | 'setup' | 'perSecond' | 'stale' | 'checks' | 'errors'>

/** Judges the closed loops by the targets whose setups have run. */
export function judgePeaks(peaks: readonly Judged[]): Check[] {
  return peaks.flatMap(({ workload, setup, perSecond, stale, checks, errors }) => {
    const rates = LOOP_TARGETS[workload].flatMap(([name, other, target]) => {
      const theirs = peaks.find((peak) => peak.workload === workload && peak.setup === other)
      if (name !== setup || theirs === undefined) return []
      const ratio = perSecond / theirs.perSecond
      const what = `${workload}: ${setup} has ${ratio.toFixed(2)} × the rate of ${other} (target: ${target})`
      return [{ what, isMet: Number.isFinite(ratio) && ratio >= target }]
    })
    // Pgpool-II does not promise fresh reads, but its errors would spoil the comparison.
    const isSound = errors === 0 && checks > 0 && (stale === 0 || setup === 'pgpool')
    const what = `${workload}: ${setup} has ${errors} errors, and ${stale} stale reads of ${checks}`
    return isSound ? rates : [...rates, { what, isMet: false }]
  })
}
