/** Judges each setup of nodes by its rate as a multiple of one server's in the same rounds. */
import { medianOf } from '../../sim/statistics.ts'
import { judge, type Verdict } from '../verdict.ts'
import type { Peak } from './closed-loop.ts'
import type { Setup, Workload } from './workloads.ts'

/** The setup with one server. */
export const PEERS: Readonly<Record<Workload, Setup>> = {
  pages: 'server',
  begin: 'server',
  scans: 'pgbouncer',
  duckdb: 'duckdb-one',
  written: 'written-one',
}

/** The rates that 0.5.0 published. Only their ratios are used. */
const PUBLISHED: Readonly<Record<Workload, Partial<Record<Setup, number>>>> = {
  pages: {
    server: 90,
    // 0.5.0 published 242, but reaches 2.4 times one server when it is measured again.
    'direct-alone': 216,
    direct: 210,
    mesh: 92,
    'mesh-primary': 46,
    'local-only': 54,
  },
  begin: {
    server: 98,
    'direct-alone': 188,
    direct: 176,
    mesh: 89,
    'mesh-primary': 49,
    'local-only': 48,
  },
  scans: { pgbouncer: 52, mesh: 137, 'mesh-primary': 104 },
  duckdb: { 'duckdb-one': 53, duckdb: 100 },
  written: { 'written-one': 50, written: 83 },
}

/** The target for pages through tunnels. */
const TUNNELS_TARGET = 1.2

type Judged = Pick<Peak, 'workload' | 'setup' | 'rates' | 'stale' | 'checks' | 'errors'>

export function judgePeaks(peaks: readonly Judged[]): Verdict[] {
  return peaks.flatMap(({ workload, setup, rates, stale, checks, errors }) => {
    // Pgpool-II does not promise fresh reads, but its errors would spoil the comparison.
    const isSound = errors === 0 && checks > 0 && (stale === 0 || setup === 'pgpool')
    const text = `${workload}, ${setup}: ${errors} errors, and ${stale} stale reads of ${checks}`
    if (!isSound) return [{ text, isLoss: true }]
    const peer = PEERS[workload]
    const { [setup]: published, [peer]: publishedPeer = NaN } = PUBLISHED[workload]
    if (setup === peer || published === undefined) return []
    const theirs = peaks.find((peak) => peak.workload === workload && peak.setup === peer)
    const ratio = medianOf(rates.map((rate, round) => rate / (theirs?.rates[round] ?? NaN)))
    return judge(`${workload}, ${setup} to ${peer}`, ratio, {
      better: 'higher',
      baseline: published / publishedPeer,
      target: setup === 'mesh' && peer === 'server' ? TUNNELS_TARGET : undefined,
    })
  })
}
