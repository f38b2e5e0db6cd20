/** The events. Each starts on a calm mesh, and gives the timed reads of one round. */
import type { Random } from '../../../src/base/core/random.ts'
import { allowedCpus } from '../../../src/base/process/granted.ts'
import { busyPercent, type CpuTicks, readHostCpu } from '../../../src/mesh/load/host/host-cpu.ts'
import { cpuSeconds } from '../node-process-figures.ts'
import { withForeignLoad } from '../overload/foreign-load.ts'
import { offerDuring, type Stream } from './arrivals.ts'
import type { Combination } from './combinations.ts'
import { pause } from './interrupt.ts'
import { HOLD_MS, NOTICE_MS, type Sample, secondsUntil, type Span } from './samples.ts'
import type { Place, Site } from './site.ts'
import type { Clients, Range, Read } from './ways.ts'

/** Rates, as multiples of what one host can answer. */
const CALM_LOAD = 0.2
const SURGE_LOAD = 1.6
/** Reads a second for each core of a host. More short reads would fill it with the node's work. */
const CALM_RATE_MAX = 400
/** One process cannot send many more reads a second on time. */
const SURGE_RATE_MAX = 2_000
const LEAD_MS = 500
const PEAK_MS = 500
/** A node judges by its last three readings of the CPU, which are a second apart. */
const AFTER_PEAK_MS = 2_500
const BACK_MS_MAX = 25_000
const POLL_MS = 250
/** The floor of a surge is in a steady state at once, so half of an event's time is enough. */
const FLOOR_MS_MIN = 2_000

export interface Stage {
  readonly site: Site
  readonly clients: Clients
  readonly drawRange: (random: Random) => Range
  /** The reads a second that one host answers. */
  readonly capacity: number
  readonly combination: Combination
  readonly eventMs: number
  /** Whether the mesh is calm before an event, and the event waits until the reads are back. */
  readonly hasRecovery: boolean
  readonly seed: number
}

/** The reads of one client, and the time of the event that they met. */
export interface Trace extends Span {
  readonly samples: readonly Sample[]
  /** The use of the cores on which the load generator may run. */
  readonly machinePercent: number
}

export interface Outcome {
  readonly mesh: Trace
  /** Through HAProxy on a host that meets the same event. */
  readonly floor?: Trace
  /** Not forwarded. */
  readonly local?: Trace
  /** The CPU time of the entry's node after the first second, without its engines. */
  readonly cpuMs: number
  /** Whether the reads of the first second count too. */
  readonly isBrief?: boolean
  /** The share of reads that must be away for them to have left. */
  readonly leftShare?: number
  readonly backSeconds?: number
}

export const EVENTS = { peak, neighbour, surge } as const
export type EventName = keyof typeof EVENTS

async function peak(stage: Stage): Promise<Outcome> {
  const { entry } = stage.site
  const { trace, cpuMs } = await record(calmStream(stage, stage.clients.mesh), async () => {
    await pause(LEAD_MS)
    return await metered(entry, async () => {
      await occupy(stage, entry, PEAK_MS)
      await pause(AFTER_PEAK_MS)
    })
  })
  return { mesh: await trace, cpuMs, isBrief: true }
}

async function neighbour(stage: Stage): Promise<Outcome> {
  const { clients, eventMs, site } = stage
  const disturb = (read: Read, place: Place, leadMs = 0): Promise<Recording> =>
    record(calmStream(stage, read), async () => {
      await pause(leadMs)
      return await metered(place, () => occupy(stage, place, eventMs))
    })
  const ours = await disturb(clients.mesh, site.entry, LEAD_MS)
  return await conclude(stage, ours, 0.8, async (floor) => ({
    local: await (await disturb(clients.twin, site.twin)).trace,
    floor: await (await disturb(floor, site.twin)).trace,
  }))
}

/** Leaves out the floor: see `floorOfSurge`. */
async function surge(stage: Stage): Promise<Outcome> {
  const { clients, eventMs } = stage
  const ours = await flood(stage, clients.mesh, eventMs)
  return await conclude(stage, ours, 1 - 1 / SURGE_LOAD, async () => ({
    local: await (await flood(stage, clients.twin, eventMs)).trace,
  }))
}

/**
 * Call it after the last round. It can overload the idle copies, and their nodes would need as long
 * to recover as the entry's node does.
 */
export async function floorOfSurge(stage: Stage, floor: Read): Promise<Trace> {
  return await (
    await flood(stage, floor, Math.max(FLOOR_MS_MIN, stage.eventMs / 2))
  ).trace
}

function flood(stage: Stage, read: Read, forMs: number): Promise<Recording> {
  const { drawRange, capacity, seed, site } = stage
  const perSecond = Math.min(SURGE_LOAD * capacity, SURGE_RATE_MAX)
  return record({ read, drawRange, perSecond, seed }, () => metered(site.entry, () => pause(forMs)))
}

type Baselines = Pick<Outcome, 'floor' | 'local'>

/** Measures the baselines of an event while the mesh recovers from it. */
async function conclude(
  stage: Stage,
  ours: Recording,
  leftShare: number,
  measure: (floor: Read) => Promise<Baselines>,
): Promise<Outcome> {
  const { clients, combination, hasRecovery, site } = stage
  // The twin waits for the mesh's last answers, which need the machine's CPU as well.
  const measured = ours.trace.then((): Baselines | Promise<Baselines> =>
    clients.floor === null ? {} : measure(clients.floor),
  )
  const { cpuMs } = ours
  if (!hasRecovery) return { ...(await measured), mesh: await ours.trace, cpuMs }
  // A pinned twin keeps the entry's core busy, so the recovery starts after the baselines.
  if (site.isPinned) await measured
  const [back, baselines] = await both(waitUntilBack(stage), measured)
  return {
    ...baselines,
    mesh: joined(await ours.trace, back.samples),
    cpuMs,
    // In a mix, it may be enough that the few long reads leave.
    ...(combination.longRows === undefined && { leftShare }),
    backSeconds: back.seconds,
  }
}

/** Offers the calm rate until four in five reads run on the entry host again. */
async function waitUntilBack(stage: Stage): Promise<{ samples: Sample[]; seconds: number }> {
  const samples: Sample[] = []
  const fromMs = performance.now()
  const watch = async (): Promise<number> => {
    let seconds = Infinity
    while (seconds === Infinity && performance.now() - fromMs < BACK_MS_MAX + HOLD_MS) {
      await pause(POLL_MS)
      seconds = secondsUntil(samples, { fromMs, toMs: performance.now() - HOLD_MS }, 'home', 0.8)
    }
    return seconds
  }
  const stream = calmStream(stage, stage.clients.mesh)
  const { result, answered } = await offerDuring(stream, samples, watch)
  await answered
  return { samples, seconds: result }
}

interface Metered extends Omit<Trace, 'samples'> {
  readonly cpuMs: number
}

interface Recording {
  /** Resolves when the last read is answered. */
  readonly trace: Promise<Trace>
  readonly cpuMs: number
}

async function record(stream: Stream, event: () => Promise<Metered>): Promise<Recording> {
  const samples: Sample[] = []
  const { result, answered } = await offerDuring(stream, samples, event)
  const { cpuMs, ...span } = result
  return { trace: answered.then(() => ({ ...span, samples })), cpuMs }
}

async function metered({ node }: Place, work: () => Promise<void>): Promise<Metered> {
  const pid = node.child.pid as number
  const count = async (): Promise<[number, CpuTicks]> => {
    await pause(NOTICE_MS)
    return [cpuSeconds(pid), readHostCpu('/proc', allowedCpus())]
  }
  const fromMs = performance.now()
  const [[usedSeconds, ticks]] = await both(count(), work())
  return {
    fromMs,
    toMs: performance.now(),
    cpuMs: 1000 * (cpuSeconds(pid) - usedSeconds),
    machinePercent: busyPercent(ticks, readHostCpu('/proc', allowedCpus())) ?? NaN,
  }
}

/** The time includes the start of the busy processes. */
async function occupy({ combination }: Stage, { host }: Place, forMs: number): Promise<void> {
  const endMs = performance.now() + forMs
  await withForeignLoad(host, () => pause(endMs - performance.now()), combination.busy)
}

function calmStream({ drawRange, capacity, combination, seed }: Stage, read: Read): Stream {
  const perSecond = Math.min(CALM_LOAD * capacity, CALM_RATE_MAX * (combination.quota ?? 1))
  return { read, drawRange, perSecond, seed }
}

function joined(trace: Trace, later: readonly Sample[]): Trace {
  return { ...trace, samples: [...trace.samples, ...later] }
}

/** Lets both end before it fails, so that nothing runs on during the clean-up. */
async function both<A, B>(one: Promise<A>, other: Promise<B>): Promise<[A, B]> {
  await Promise.allSettled([one, other])
  return [await one, await other]
}
