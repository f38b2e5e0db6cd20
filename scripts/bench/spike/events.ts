/** The events. Each starts on a calm mesh, and gives the timed reads of one round. */
import type { Random } from '../../../src/base/core/random.ts'
import { cpuSeconds } from '../node-process-figures.ts'
import { withForeignLoad } from '../overload/foreign-load.ts'
import { offerDuring, type Stream } from './arrivals.ts'
import { pause } from './interrupt.ts'
import { HOLD_MS, type Sample, secondsUntil, type Span } from './samples.ts'
import type { Place, Site } from './site.ts'
import type { Clients, Range, Read } from './ways.ts'

/** Rates, as multiples of what one host can answer. */
const CALM_LOAD = 0.2
const SURGE_LOAD = 1.6
const LEAD_MS = 500
const PEAK_MS = 500
/** A node judges by its last three readings of the CPU, which are a second apart. */
const AFTER_PEAK_MS = 2_500
const BACK_MS_MAX = 25_000
const POLL_MS = 250
/** The balanced copies are in a steady state at once, so half of an event's time is enough. */
const BALANCED_MS_MIN = 2_000

export interface Stage {
  readonly site: Site
  readonly clients: Clients
  readonly drawRange: (random: Random) => Range
  /** The reads a second that one host answers. */
  readonly capacity: number
  readonly busy: number
  readonly eventMs: number
  readonly seed: number
}

/** The reads of one client, and the time of the event that they met. */
export interface Trace extends Span {
  readonly samples: readonly Sample[]
}

export interface Outcome {
  readonly mesh: Trace
  /** Straight at an idle copy; in a surge, at the copy with the fewest open reads. */
  readonly best?: Trace
  /** Not forwarded. */
  readonly local?: Trace
  /** The CPU time of the entry's node during the event, without its engines. */
  readonly cpuMs: number
  /** The share of reads that must be away for them to have left. */
  readonly leftShare?: number
  readonly backSeconds?: number
}

export const EVENTS = { peak, neighbour, surge } as const
export type EventName = keyof typeof EVENTS

async function peak(stage: Stage): Promise<Outcome> {
  const { entry } = stage.site
  const { trace, cpuMs } = await record(
    streamOf(stage, stage.clients.mesh, CALM_LOAD),
    async () => {
      await pause(LEAD_MS)
      return await metered(entry, async () => {
        await occupy(stage, entry, PEAK_MS)
        await pause(AFTER_PEAK_MS)
      })
    },
  )
  return { mesh: await trace, cpuMs }
}

async function neighbour(stage: Stage): Promise<Outcome> {
  const { clients, eventMs, site } = stage
  const disturb = (place: Place) => async (): Promise<Metered> => {
    await pause(LEAD_MS)
    return await metered(place, () => occupy(stage, place, eventMs))
  }
  // With the same seed, each forwarded read would meet one of these at the idle copy.
  const toIdle = { ...streamOf(stage, clients.idle, CALM_LOAD), seed: -stage.seed }
  const idle: Sample[] = []
  const { result: ours, answered } = await offerDuring(toIdle, idle, () =>
    record(streamOf(stage, clients.mesh, CALM_LOAD), disturb(site.entry)),
  )
  const [back, local] = await both(
    waitUntilBack(stage),
    record(streamOf(stage, clients.twin, CALM_LOAD), disturb(site.twin)),
  )
  await answered
  const mesh = joined(await ours.trace, back.samples)
  const best = { ...mesh, samples: idle }
  return {
    mesh,
    best,
    local: await local.trace,
    cpuMs: ours.cpuMs,
    leftShare: 0.8,
    backSeconds: back.seconds,
  }
}

async function surge(stage: Stage): Promise<Outcome> {
  const { clients, eventMs, site } = stage
  const flood = (read: Read, forMs: number): Promise<Recording> =>
    record(streamOf(stage, read, SURGE_LOAD), () => metered(site.entry, () => pause(forMs)))
  const ours = await flood(clients.mesh, eventMs)
  // The twin waits for the mesh's last answers, which need the machine's CPU as well.
  const [back, local] = await both(
    waitUntilBack(stage),
    ours.trace.then(async () => (await flood(clients.twin, eventMs)).trace),
  )
  const best = await (await flood(clients.balanced, Math.max(BALANCED_MS_MIN, eventMs / 2))).trace
  const mesh = joined(await ours.trace, back.samples)
  const leftShare = 1 - 1 / SURGE_LOAD
  return { mesh, best, local, cpuMs: ours.cpuMs, leftShare, backSeconds: back.seconds }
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
  const stream = streamOf(stage, stage.clients.mesh, CALM_LOAD)
  const { result, answered } = await offerDuring(stream, samples, watch)
  await answered
  return { samples, seconds: result }
}

interface Metered extends Span {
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
  const [fromMs, usedSeconds] = [performance.now(), cpuSeconds(pid)]
  await work()
  return { fromMs, toMs: performance.now(), cpuMs: 1000 * (cpuSeconds(pid) - usedSeconds) }
}

/** The time includes the start of the busy processes. */
async function occupy({ busy }: Stage, { host }: Place, forMs: number): Promise<void> {
  const endMs = performance.now() + forMs
  await withForeignLoad(host, () => pause(endMs - performance.now()), busy)
}

function streamOf({ drawRange, capacity, seed }: Stage, read: Read, load: number): Stream {
  return { read, drawRange, perSecond: load * capacity, seed }
}

function joined(trace: Trace, later: readonly Sample[]): Trace {
  return { ...trace, samples: [...trace.samples, ...later] }
}

/** Lets both end before it fails, so that nothing runs on during the clean-up. */
async function both<A, B>(one: Promise<A>, other: Promise<B>): Promise<[A, B]> {
  await Promise.allSettled([one, other])
  return [await one, await other]
}
