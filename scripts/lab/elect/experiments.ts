/** Faults for a leader, and the time that the group then spends without one. */
import { type ChildProcess, spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { median, worst } from '../figures.ts'
import type { Cluster } from './cluster.ts'
import type { ElectExperiment, ElectFigure, ElectSettings } from './experiment.ts'
import { faults } from './faults.ts'
import type { Pace } from './programs.ts'

const electionMs = 30_000
/** Time for a returned process to connect and to become a voter again. */
const settleMs = 1_500
/** Met whenever the group elects a leader before the lab gives up. */
const anyTime = { median: null, worst: electionMs }

async function elections(
  cluster: Cluster,
  { runs, progress }: ElectSettings,
  what: string,
  disturb: (leader: number) => void,
  mend: (leader: number) => void,
): Promise<readonly number[]> {
  const tookMs: number[] = []
  for (let run = 0; run < runs; run++) {
    await delay(settleMs)
    const leader = cluster.leader()
    const sinceMs = performance.now()
    disturb(leader)
    const ms = await cluster.follows(leader, sinceMs, electionMs)
    tookMs.push(ms)
    progress(`${what} ${run + 1} of ${runs}: ${Math.round(ms)} ms`)
    mend(leader)
    await cluster.settled()
  }
  return tookMs
}

function figuresOf(
  name: string,
  tookMs: readonly number[],
  target: { readonly median: number | null; readonly worst: number },
): readonly ElectFigure[] {
  return [
    { name: `${name}, median`, value: median(tookMs), unit: 'ms', target: target.median },
    {
      name: `${name}, worst of ${tookMs.length}`,
      value: worst(tookMs),
      unit: 'ms',
      target: target.worst,
    },
  ]
}

const kill: ElectExperiment = async (cluster, settings) =>
  figuresOf(
    'leader killed',
    await elections(
      cluster,
      settings,
      'kill',
      (leader) => cluster.kill(leader),
      (leader) => cluster.start(leader),
    ),
    settings.isShort ? anyTime : { median: 150, worst: 500 },
  )

const cutWithin =
  (name: string, worstMs: number): ElectExperiment =>
  async (cluster, settings) =>
    figuresOf(
      name,
      await elections(
        cluster,
        settings,
        'cut',
        (leader) => cluster.network.cut([leader]),
        () => cluster.network.cut([]),
      ),
      settings.isShort ? anyTime : { median: null, worst: worstMs },
    )

/** Counts elections while every core is busy. */
const load: ElectExperiment = async (cluster, { seconds, isShort, progress }) => {
  const hogs: ChildProcess[] = Array.from({ length: availableParallelism() }, () =>
    spawn(process.execPath, ['-e', 'for (;;);'], { stdio: 'ignore' }),
  )
  const stopHogs = (): void => {
    for (const hog of hogs) hog.kill('SIGKILL')
  }
  process.once('exit', stopHogs)
  try {
    const sinceMs = performance.now()
    await delay(seconds * 1_000)
    const leaders = new Set(cluster.namingsSince(sinceMs).map(({ leader }) => leader))
    progress(`${seconds} s of load: ${leaders.size} new leaders`)
    const name = `${seconds} s of full CPU load and slow disks`
    const uses = cluster.lines.filter(({ text }) => text.startsWith('{"holding"')).length
    return [
      {
        name: `${name}: leaders elected`,
        value: leaders.size,
        unit: 'count',
        target: isShort ? null : 0,
      },
      // A group whose processes have ended elects nobody either.
      { name: `${name}: processes that ended`, value: cluster.ended, unit: 'count', target: 0 },
      { name: `${name}: uses of a lease`, value: uses, unit: 'count', target: null },
    ]
  } finally {
    stopHogs()
    process.removeListener('exit', stopHogs)
  }
}

export interface Setup {
  readonly experiment: ElectExperiment
  readonly pace: Pace
  /** True if the nodes use leases and values during the experiment. */
  readonly isBusy: boolean
  /** True if each sync of a file takes half a second longer. */
  readonly hasSlowDisks: boolean
}

const idle = { pace: 'default', isBusy: false, hasSlowDisks: false } as const

export const electExperiments = {
  kill: { ...idle, experiment: kill },
  cut: { ...idle, experiment: cutWithin('leader cut off', 3_000) },
  'cut-fast': {
    ...idle,
    pace: 'fast',
    experiment: cutWithin('leader cut off, pace fast', 1_000),
  },
  load: { ...idle, isBusy: true, hasSlowDisks: true, experiment: load },
  faults: { ...idle, isBusy: true, experiment: faults },
} as const satisfies Readonly<Record<string, Setup>>
