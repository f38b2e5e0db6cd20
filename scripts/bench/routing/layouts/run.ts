/**
 * Runs the clients of a layout in virtual time. Reads, questions to the primary, relaying and other
 * programs share the cores of a host. A node without priority also waits for a core each time that
 * it wakes. Load is judged by the product's monitor.
 */
import { createRandom, randomInteger, type Random } from '../../../../src/base/core/random.ts'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { GLANCE_MS } from '../../../../src/mesh/load/core/strain.ts'
import { lognormal } from '../engines.ts'
import { SharedCpu } from '../shared-cpu.ts'
import { VirtualTime } from '../virtual-time.ts'
import type { CopyLayout, EntryLayout, Layout } from './layout.ts'

const QUESTION_CPU_MS = 0.1
const RELAY_CPU_MS = 0.1
/** A node that wakes waits this long for each job ahead of it, unless it has priority. */
const SLICE_MS = 1.5
const FOREIGN_JOB_MS = 20
/** A copy's first reads take this much longer, as with new connections and empty caches. */
const COLD = { reads: 2, ms: 100 }
const READ_SIGMA = 0.4
const WARM_UP_MS = 5_000
const MEASURED = { msMin: 10_000, readsMin: 2_000 }

export interface Host extends CopyLayout {
  readonly cpu: SharedCpu
  readonly monitor: LoadMonitor
  /** The time that the host's node would now wait for a core. */
  readonly waitMs: () => number
  reads: number
  inFlight: number
  reportedInFlight: number
}

/** All that an entry node can know. */
export interface Entry extends EntryLayout {
  readonly layout: Layout
  readonly hosts: readonly Host[]
  /** This node's unfinished reads at each copy. */
  readonly inFlight: number[]
  /** This node's reads that wait for the primary's position. */
  readonly waiting: { now: number; mean: number }
  readonly time: VirtualTime
  readonly random: Random
}

export interface Placed {
  readonly at: number
  /** Takes the time of the read at its copy, with the round trip but without earlier waits. */
  readonly end?: (durationMs: number) => void
}

/** Only the plain policies look at `medianMs`. A router has to learn it. */
export type Policy = (entry: Entry) => (sql: string, medianMs: number) => Placed

export interface Outcome {
  readonly meanMs: number
  /** The share of reads that left a free local core against the product's rule. */
  readonly strayRatio: number
}

export function runLayout(layout: Layout, policy: Policy): Outcome {
  const time = new VirtualTime()
  const seeds = createRandom(layout.seed)
  const newRandom = (): Random => createRandom(randomInteger(seeds, 2 ** 31))
  const hosts = layout.copies.map((copy) => startHost(copy, layout, time, newRandom()))
  const measured = { reads: 0, ms: 0, strays: 0 }
  for (const given of layout.entries) {
    const [inFlight, waiting] = [hosts.map(() => 0), { now: 0, mean: 0 }]
    const entry = { ...given, layout, hosts, inFlight, waiting, time, random: newRandom() }
    const place = policy(entry)
    for (let client = 0; client < given.clients; client++)
      startClient(entry, place, newRandom(), (ms, isStray) => {
        measured.strays += Number(isStray)
        measured.reads++
        measured.ms += ms
      })
  }
  time.runCallbacksUntil(WARM_UP_MS)
  measured.reads = measured.ms = measured.strays = 0
  for (let step = 1; measured.reads < MEASURED.readsMin; step++)
    time.runCallbacksUntil(WARM_UP_MS + step * MEASURED.msMin)
  return { meanMs: measured.ms / measured.reads, strayRatio: measured.strays / measured.reads }
}

function startHost(copy: CopyLayout, layout: Layout, time: VirtualTime, random: Random): Host {
  const { cores, foreignRatio } = copy
  const [cpu, monitor] = [new SharedCpu(time, cores), new LoadMonitor({ peerId: 'host' })]
  const waitMs = (): number => (layout.hasPriority ? 0 : SLICE_MS * cpu.jobsAhead)
  const host = { ...copy, cpu, monitor, waitMs, reads: 0, inFlight: 0, reportedInFlight: 0 }
  const others = { memoryPercent: 20, memoryBytes: 1e8, processCpuPercent: 0, eventLoopDelayMs: 0 }
  const readLoad = (): void => {
    monitor.handleReading(time.nowMs(), { ...others, cores, cpuPercent: cpu.readPercent() })
    host.reportedInFlight = host.inFlight
    time.setTimer(1_000, readLoad)
  }
  readLoad()
  const percentSinceGlance = cpu.percentReader()
  const glance = (): void => {
    monitor.strain.handleGlance({ cpuPercent: percentSinceGlance(), waitMs: waitMs() })
    time.setTimer(GLANCE_MS, glance)
  }
  glance()
  const runForeign = (): void => {
    const pauseMs = exponential(random, FOREIGN_JOB_MS * (1 / foreignRatio - 1))
    time.setTimer(pauseMs, () => cpu.work(FOREIGN_JOB_MS, runForeign))
  }
  if (foreignRatio > 0) for (let core = 0; core < cores; core++) runForeign()
  return host
}

function startClient(
  entry: Entry,
  place: ReturnType<Policy>,
  random: Random,
  onAnswer: (ms: number, isStray: boolean) => void,
): void {
  const { layout, hosts, inFlight, time } = entry
  const pause = (): void => void time.setTimer(exponential(random, layout.pauseMs), read)
  const read = (): void => {
    const startedMs = time.nowMs()
    const medianMs = layout.readsMs[randomInteger(random, layout.readsMs.length)] as number
    const cpuMs = lognormal(random, medianMs, READ_SIGMA)
    const { at, end } = place(`SELECT * FROM table_${layout.readsMs.indexOf(medianMs)}`, medianMs)
    const host = hosts[at] as Host
    const isStray = strays(entry, host)
    inFlight[at] = (inFlight[at] ?? 0) + 1
    whenFresh(entry, at, () => {
      const sentMs = time.nowMs()
      host.inFlight++
      visit(entry, at, cpuMs + (host.reads++ < COLD.reads ? COLD.ms : 0), () => {
        end?.(time.nowMs() - sentMs)
        host.inFlight--
        inFlight[at] = (inFlight[at] ?? 0) - 1
        onAnswer(time.nowMs() - startedMs, isStray)
        pause()
      })
    })
  }
  pause()
}

/** Whether a read leaves a local copy without a queue that is healthy, or for no better one. */
function strays({ hosts, home, inFlight }: Entry, to: Host): boolean {
  const local = hosts[home ?? -1]
  if (local === undefined || local === to || (inFlight[home ?? -1] ?? 0) >= local.cores)
    return false
  const { cpuPercent, options } = to.monitor
  const isMuchSooner = 2 * to.slowness <= local.slowness
  return !isPressed(local) || (cpuPercent >= options.cpuPercent && !isMuchSooner)
}

/** Whether the product's rule has a host give way. */
export function isPressed({ monitor }: Host): boolean {
  return monitor.overloaded || monitor.strainFor('db') !== null
}

function whenFresh(entry: Entry, at: number, done: () => void): void {
  const { layout, hosts, waiting, time } = entry
  if (at === 0 || !layout.seesEveryCommit) return done()
  waiting.mean += (++waiting.now - waiting.mean) / 16
  visit(entry, 0, QUESTION_CPU_MS, () => {
    waiting.now--
    time.setTimer((hosts[at] as Host).lagMs, done)
  })
}

function visit(entry: Entry, at: number, cpuMs: number, done: () => void): void {
  const { hosts, home, distancesMs, time } = entry
  const { cpu, slowness } = hosts[at] as Host
  const own = hosts[home ?? -1]
  const wake = (): void => void time.setTimer(own?.waitMs() ?? 0, done)
  if (at === home) return void cpu.work(cpuMs * slowness, wake)
  const relay = own === undefined ? done : () => own.cpu.work(RELAY_CPU_MS, wake)
  const oneWayMs = (distancesMs[at] as number) / 2
  time.setTimer(oneWayMs, () => cpu.work(cpuMs * slowness, () => time.setTimer(oneWayMs, relay)))
}

function exponential(random: Random, meanMs: number): number {
  return -meanMs * Math.log(1 - random())
}
