/**
 * The troubles of `bench trouble` in virtual time. Three nodes have a copy each, and the first copy
 * is the one that turns sick. Clients send reads at random moments, to that copy's node (`mesh`) or
 * to a fourth node without a copy (`gateway`).
 */
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { MeshError } from '../../../src/base/errors.ts'
import type { EngineRequest } from '../../../src/engines/engine.ts'
import type { EngineResult } from '../../../src/query-protocol/results/encoded-result.ts'
import { quantileOf } from '../../sim/statistics.ts'
import type { Routing } from './bench.ts'
import { Clients, type Sample } from './clients.ts'
import { CpuBoundEngine, lognormal, type ServiceTime, SleepingEngine } from './engines.ts'
import { SimulatedMesh } from './simulated-mesh.ts'
import type { VirtualTime } from './virtual-time.ts'

const COPIES = ['node1', 'node2', 'node3'] as const
const SIGMA = 0.2
/** Peers are known, and their slow start is over. */
const SETTLED_MS = 35_000
const FROM_MS = SETTLED_MS + 10_000
const EVENT_MS = 12_000
const UNTIL_MS = FROM_MS + EVENT_MS
/** A node has this long to notice an event. */
const NOTICE_MS = 2_000
/** The reads go on for this long after the event. Their last seconds show whether they are back. */
const AFTER_MS = 30_000
const BACK_MS = 5_000
const TIMEOUT_MS = 30_000
const PER_SECOND = 40
/** Reads are rarer after the event, which keeps a run cheap. */
const AFTER_PER_SECOND = 10
const READ_MS = 5
/** The reads of a crowd take this much of a copy's only core. */
const CROWD_READ_MS = 20
const CAPACITY = 1000 / (CROWD_READ_MS * Math.exp(SIGMA ** 2 / 2))
const CARRY_CPU_MS = 0.2
/** One read in ten is odd: it reads another table, or has parameters that make it slow. */
const ODD_EVERY = 10
const ODD_CUSTOMER = /customer = \d*0$/

/** The fate of a read at an engine during the event. Without a field, the read runs as usual. */
interface Fate {
  /** The read gets no answer before the event ends. */
  readonly isHeld?: boolean
  readonly slowdown?: number
  /** The read fails with this SQLSTATE. */
  readonly failsWith?: string | undefined
}

interface Event {
  readonly fate?: (read: { readonly isAtSick: boolean; readonly isOdd: boolean }) => Fate
  /** The odd reads are a statement of their own. */
  readonly hasOddStatement?: boolean
  /** The rate of a crowd, as a multiple of what one copy can answer. */
  readonly load?: number
}

const EVENTS = {
  calm: {},
  frozen: { fate: ({ isAtSick }) => ({ isHeld: isAtSick }) },
  /** A lock holds the reads of one table, and the copy answers all others. */
  lock: { hasOddStatement: true, fate: ({ isAtSick, isOdd }) => ({ isHeld: isAtSick && isOdd }) },
  /** The copy is at a CPU limit that its node does not see. */
  slow: { fate: ({ isAtSick }) => ({ slowdown: isAtSick ? 8 : 1 }) },
  damaged: { fate: ({ isAtSick }) => ({ failsWith: isAtSick ? 'XX001' : undefined }) },
  'slow parameters': { fate: ({ isOdd }) => ({ slowdown: isOdd ? 300 : 1 }) },
  'out of memory': {
    hasOddStatement: true,
    fate: ({ isOdd }) => ({ failsWith: isOdd ? '53200' : undefined }),
  },
  spike: { load: 1.6 },
  flood: { load: 1.3 * COPIES.length },
} as const satisfies Record<string, Event>

export type TroubleName = keyof typeof EVENTS

/** Figures of some reads. A failed read counts as endless. */
export interface ReadFigures {
  readonly reads: number
  readonly errors: number
  readonly p95Ms: number
  /** Leaves out the failed reads. */
  readonly longestMs: number
  /** Each copy's share of the reads, starting with the sick copy. */
  readonly shares: readonly [number, number, number]
}

export interface TroubleFigures {
  readonly all: ReadFigures
  /** Before the event. */
  readonly calm: ReadFigures
  /** During the event, after its first 2 s. */
  readonly during: ReadFigures
  /** The odd and the other reads of `during`. */
  readonly odd: ReadFigures
  readonly ordinary: ReadFigures
  /** The last seconds of the run. */
  readonly after: ReadFigures
  /** The mean number of times that an odd read of the event was started at an engine. */
  readonly runsPerOddRead: number
  /** The answers a second of `during`, divided by those of three copies that are always busy. */
  readonly rateRatio: number
}

export async function runTrouble(
  name: TroubleName,
  shape: Routing['shape'],
  seed: number,
): Promise<TroubleFigures> {
  const { fate = () => ({}), hasOddStatement = false, load }: Event = EVENTS[name]
  let oddRuns = 0
  const copies = COPIES.map((_, index) => ({
    createEngine: (time: VirtualTime, random: Random) => {
      if (load !== undefined)
        return new CpuBoundEngine(time, () => lognormal(random, CROWD_READ_MS, SIGMA), 1)
      return new TroubledEngine(
        time,
        () => lognormal(random, READ_MS, SIGMA),
        (sql) => fate({ isAtSick: index === 0, isOdd: ODD_CUSTOMER.test(sql) }),
        (sql) => {
          if (ODD_CUSTOMER.test(sql) && isInEvent(time.nowMs())) oddRuns++
        },
      )
    },
  }))
  const mesh = new SimulatedMesh({
    seed,
    nodes: shape === 'mesh' ? copies : [...copies, { createEngine: null }],
    carryCpuMs: CARRY_CPU_MS,
  })
  const clients = new Clients(mesh, {
    sqlOf: (id) => {
      const table = hasOddStatement && isOdd({ id }) ? 'bookings' : 'flights'
      return `SELECT sum(price) FROM ${table} WHERE customer = ${id % 100}`
    },
  })
  const entries = shape === 'mesh' ? mesh.nodes.slice(0, 1) : mesh.nodes.slice(COPIES.length)
  const random = createRandom(seed + 1_000)
  const endMs = UNTIL_MS + AFTER_MS
  const phases = [
    [SETTLED_MS, FROM_MS, load === undefined ? PER_SECOND : CAPACITY / 5],
    [FROM_MS, UNTIL_MS, load === undefined ? PER_SECOND : load * CAPACITY],
    [UNTIL_MS, endMs, AFTER_PER_SECOND],
  ] as const
  for (const [fromMs, untilMs, perSecond] of phases)
    clients.open({ entries, perSecond, fromMs, untilMs, random })
  await mesh.time.runUntil(endMs + TIMEOUT_MS)

  const { samples } = clients
  const between = (fromMs: number, toMs: number): Sample[] =>
    samples.filter(({ startedMs }) => startedMs >= fromMs && startedMs < toMs)
  const during = between(FROM_MS + NOTICE_MS, UNTIL_MS)
  const answers = samples.filter(
    ({ startedMs, tookMs }) =>
      startedMs + tookMs >= FROM_MS + NOTICE_MS && startedMs + tookMs < UNTIL_MS,
  )
  return {
    all: figuresOf(samples),
    calm: figuresOf(between(SETTLED_MS + NOTICE_MS, FROM_MS - NOTICE_MS)),
    during: figuresOf(during),
    odd: figuresOf(during.filter(isOdd)),
    ordinary: figuresOf(during.filter((sample) => !isOdd(sample))),
    after: figuresOf(between(endMs - BACK_MS, endMs)),
    runsPerOddRead: oddRuns / between(FROM_MS, UNTIL_MS).filter(isOdd).length,
    rateRatio: (1000 * answers.length) / (EVENT_MS - NOTICE_MS) / (COPIES.length * CAPACITY),
  }
}

/** An engine with an idle CPU, whose reads meet their fate during the event. */
class TroubledEngine extends SleepingEngine {
  readonly #fateOf: (sql: string) => Fate
  readonly #onRun: (sql: string) => void

  constructor(
    time: VirtualTime,
    usualMs: ServiceTime,
    fateOf: (sql: string) => Fate,
    onRun: (sql: string) => void,
  ) {
    super(time, (nowMs, sql) => {
      const { isHeld = false, slowdown = 1 } = fateOf(sql)
      const ms = usualMs(nowMs, sql)
      // The event also holds a read that is running when it begins.
      if (isHeld && isInEvent(nowMs + ms)) return UNTIL_MS - nowMs + ms
      return isInEvent(nowMs) ? slowdown * ms : ms
    })
    this.#fateOf = fateOf
    this.#onRun = onRun
  }

  override async execute(request: EngineRequest): Promise<EngineResult> {
    this.#onRun(request.sql)
    const result = await super.execute(request)
    const { failsWith: kind } = this.#fateOf(request.sql)
    if (kind === undefined || !isInEvent(this.time.nowMs())) return result
    throw new MeshError('ERR_SQL', `the read failed with ${kind}`, { details: { kind } })
  }
}

function isInEvent(atMs: number): boolean {
  return atMs >= FROM_MS && atMs < UNTIL_MS
}

function isOdd({ id }: Pick<Sample, 'id'>): boolean {
  return id % ODD_EVERY === 0
}

function figuresOf(samples: readonly Sample[]): ReadFigures {
  const times = samples.map(({ tookMs }) => tookMs)
  const answered = times.filter(Number.isFinite)
  const shareOf = (copy: string): number =>
    samples.filter(({ peerId }) => peerId === copy).length / samples.length
  return {
    reads: samples.length,
    errors: times.length - answered.length,
    p95Ms: quantileOf(times, 0.95),
    longestMs: quantileOf(answered, 1),
    shares: [shareOf(COPIES[0]), shareOf(COPIES[1]), shareOf(COPIES[2])],
  }
}
