/**
 * The last 15 minutes of every member and of the local node's queries, for the charts. Combines one
 * reading a second that the page received with what the node recorded before.
 */
import type { LivePointView, LiveStateView } from '../../../live-views.ts'
import { isUp } from './condition.ts'
import type { Past, PastRoundTrip } from './past.ts'
import { isServer } from './listed-servers.ts'

export const HISTORY_SECONDS = 900
/** Recorded values within this time of one of the page's own readings are dropped. */
const nearSeconds = 10
/** Up to this many members get a line each; for more, the charts show their median and tail. */
const linesMax = 5

const rateLines = [
  { label: 'All', name: 'queriesPerSecond' },
  { label: 'Forwarded', name: 'forwardedPerSecond' },
  { label: 'Failed', name: 'failedPerSecond' },
] as const

export type Reading = 'latencyMs' | 'cpuPercent'
type Values = ReadonlyArray<number | null>

export interface Lines {
  /** Unix seconds. */
  readonly times: readonly number[]
  readonly lines: ReadonlyArray<{
    readonly label: string
    readonly values: Values
    /** Highest single values behind the means in `values`; absent for single readings. */
    readonly peaks?: Values
  }>
  /** Time of the page's first reading; null without recorded values before it. */
  readonly seenSince: number | null
}

interface MemberHistory {
  name: string
  isLocal: boolean
  readonly latencyMs: Float32Array
  readonly cpuPercent: Float32Array
}

interface Line {
  readonly label: string
  /** Readings of the page, by slot. */
  readonly seen: Float32Array
  /** A value for each recorded time; fewer if none is known. */
  readonly before: Values
}

/** Recorded values of members, with a value for each of `times`. */
interface Recorded {
  readonly times: readonly number[]
  readonly valuesOf: (peerId: string, isLocal: boolean) => Values
}

export class History {
  readonly #times: number[] = []
  /** Number of the reading at `times[0]`; each reading has the slot of its number modulo 900. */
  #first = 0
  readonly #members = new Map<string, MemberHistory>()
  readonly #rates = rateLines.map((line) => ({ ...line, seen: emptySlots() }))
  readonly #replicaPercent = emptySlots()
  #own: readonly LivePointView[] = []
  #roundTrips: ReadonlyMap<string, readonly PastRoundTrip[]> = new Map()
  /** Spreads are computed once per reading, because sorting for each drawing is too slow. */
  readonly #spreads = {
    latencyMs: { median: emptySlots(), tail: emptySlots(), highest: emptySlots() },
    cpuPercent: { median: emptySlots(), tail: emptySlots(), highest: emptySlots() },
  }

  /** Adds a reading. It replaces the last one if that is less than half a second old. */
  add({ atWallMs, members, rates }: LiveStateView): void {
    const slot = this.#addTime(atWallMs / 1000)
    const present = new Set(members.map(({ peerId }) => peerId))
    for (const [peerId, series] of this.#members)
      if (present.has(peerId)) series.latencyMs[slot] = series.cpuPercent[slot] = Number.NaN
      else this.#members.delete(peerId)
    for (const { peerId, name, isLocal, state, latencyMs, cpuPercent } of members) {
      let series = this.#members.get(peerId)
      if (series === undefined) {
        series = { name, isLocal, latencyMs: emptySlots(), cpuPercent: emptySlots() }
        this.#members.set(peerId, series)
      }
      Object.assign(series, { name, isLocal })
      // The last values of a failed member are stale.
      if (!isUp({ state })) continue
      series.latencyMs[slot] = latencyMs ?? Number.NaN
      series.cpuPercent[slot] = cpuPercent ?? Number.NaN
    }
    for (const reading of ['latencyMs', 'cpuPercent'] as const) {
      const values = this.#drawnMembers(reading).map(
        ([, series]) => series[reading][slot] as number,
      )
      const spread = spreadOf(values.filter((value) => !Number.isNaN(value)))
      for (const name of ['median', 'tail', 'highest'] as const)
        this.#spreads[reading][name][slot] = spread[name] ?? Number.NaN
    }
    for (const { name, seen } of this.#rates) seen[slot] = rates[name]
    this.#replicaPercent[slot] = rates.replicaPercent ?? Number.NaN
  }

  /** Fills the time before the page opened, and gaps while it was disconnected. */
  addPast({ own, roundTrips }: Past): void {
    const isUnseen = (atSeconds: number): boolean =>
      !this.#times.some((seen) => Math.abs(seen - atSeconds) < nearSeconds)
    this.#own = own.filter(({ atWallMs }) => isUnseen(atWallMs / 1000))
    this.#roundTrips = new Map(
      [...roundTrips].map(([peerId, points]) => [
        peerId,
        points.filter(({ atSeconds }) => isUnseen(atSeconds)),
      ]),
    )
  }

  /** Returns the rates of queries from clients of the local node. */
  rates(): Lines {
    const own = this.#recordedOwn()
    return this.#lines(
      own.map(secondsOf),
      this.#rates.map(({ label, name, seen }) => ({
        label,
        seen,
        before: own.map(({ rates }) => rates[name]),
      })),
    )
  }

  /** Returns the share of reads that replicas have answered. */
  replicaReads(): Lines {
    const own = this.#recordedOwn()
    const before = own.map(({ rates }) => rates.replicaPercent ?? null)
    return this.#lines(own.map(secondsOf), [
      { label: 'At replicas', seen: this.#replicaPercent, before },
    ])
  }

  /**
   * Returns a line for each of a few members. For more, returns their median, 95th percentile and
   * highest value, and lines for the local and the selected member.
   */
  members(reading: Reading, selected: string | null): Lines {
    const drawn = this.#drawnMembers(reading)
    const { times, valuesOf } =
      reading === 'cpuPercent'
        ? this.#recordedLoad()
        : this.#recordedRoundTrips(drawn.map(([peerId]) => peerId))
    const linesOf = (members: typeof drawn): Line[] =>
      members.map(([peerId, series]) => ({
        label: series.name,
        seen: series[reading],
        before: valuesOf(peerId, series.isLocal),
      }))
    if (drawn.length <= linesMax) return this.#lines(times, linesOf(drawn))
    const { median, tail, highest } = this.#spreads[reading]
    const recorded = drawn.map(([peerId, { isLocal }]) => valuesOf(peerId, isLocal))
    // The node records only its own load, which has no median.
    const spreads =
      reading === 'cpuPercent'
        ? []
        : times.map((_, at) => spreadOf(recorded.flatMap((values) => values[at] ?? [])))
    return this.#lines(times, [
      { label: 'Median', seen: median, before: spreads.map((spread) => spread.median) },
      { label: '95th percentile', seen: tail, before: spreads.map((spread) => spread.tail) },
      { label: 'Highest', seen: highest, before: spreads.map((spread) => spread.highest) },
      ...linesOf(drawn.filter(([peerId, { isLocal }]) => isLocal || peerId === selected)),
    ])
  }

  /** Returns the slot of the new reading. */
  #addTime(atSeconds: number): number {
    const times = this.#times
    const last = times.at(-1)
    // The node's clock was set back, so old times mean nothing.
    if (last !== undefined && atSeconds < last) this.#clear()
    else if (last !== undefined && atSeconds - last < 0.5) times.pop()
    times.push(atSeconds)
    while (times.length > HISTORY_SECONDS || (times[0] as number) < this.#windowStart()) {
      times.shift()
      this.#first++
    }
    return (this.#first + times.length - 1) % HISTORY_SECONDS
  }

  #clear(): void {
    this.#times.length = 0
    this.#first = 0
    this.#members.clear()
    this.#own = []
    this.#roundTrips = new Map()
    for (const { seen } of this.#rates) seen.fill(Number.NaN)
  }

  /** The local node has no round trip to itself, and a listed server reports no load. */
  #drawnMembers(reading: Reading): ReadonlyArray<readonly [string, MemberHistory]> {
    return [...this.#members].filter(([peerId, { isLocal }]) =>
      reading === 'cpuPercent' ? !isServer(peerId) : !isLocal,
    )
  }

  #recordedOwn(): readonly LivePointView[] {
    const from = this.#windowStart()
    return this.#own.filter((point) => secondsOf(point) >= from)
  }

  #recordedLoad(): Recorded {
    const own = this.#recordedOwn()
    const values = own.map(({ cpuPercent }) => cpuPercent)
    return { times: own.map(secondsOf), valuesOf: (_peerId, isLocal) => (isLocal ? values : []) }
  }

  #recordedRoundTrips(peerIds: readonly string[]): Recorded {
    const from = this.#windowStart()
    const byPeer = new Map(
      peerIds.map((peerId) => {
        const points = this.#roundTrips.get(peerId) ?? []
        const recent = points.filter(({ atSeconds }) => atSeconds >= from)
        return [peerId, new Map(recent.map(({ atSeconds, ms }) => [atSeconds, ms]))]
      }),
    )
    const times = [...new Set([...byPeer.values()].flatMap((points) => [...points.keys()]))].sort(
      (one, other) => one - other,
    )
    return {
      times,
      valuesOf: (peerId) => times.map((atSeconds) => byPeer.get(peerId)?.get(atSeconds) ?? null),
    }
  }

  #windowStart(): number {
    return (this.#times.at(-1) ?? 0) - HISTORY_SECONDS
  }

  /** Merges recorded values and readings by time; empty until the first reading. */
  #lines(recorded: readonly number[], lines: readonly Line[]): Lines {
    const last = this.#times.at(-1) ?? Number.NEGATIVE_INFINITY
    const points = [
      ...this.#times.map((atSeconds, index) => ({
        atSeconds,
        isRecorded: false,
        index: (this.#first + index) % HISTORY_SECONDS,
      })),
      ...recorded
        .map((atSeconds, index) => ({ atSeconds, isRecorded: true, index }))
        .filter(({ atSeconds }) => atSeconds < last),
    ].sort((one, other) => one.atSeconds - other.atSeconds)
    return {
      times: points.map(({ atSeconds }) => atSeconds),
      seenSince: points[0]?.isRecorded === true ? (this.#times[0] ?? null) : null,
      lines: lines.map(({ label, seen, before }) => ({
        label,
        values: points.map(({ isRecorded, index }) => {
          const value = isRecorded ? before[index] : seen[index]
          return value === undefined || Number.isNaN(value) ? null : value
        }),
      })),
    }
  }
}

/**
 * Returns only the line of one member. Drops the recorded times before its first value, because the
 * node remembers only its own load.
 */
export function onlyLine({ times, lines, seenSince }: Lines, name: string): Lines {
  // The lines of members follow those of the spread, such as "Median".
  const line = lines.findLast(({ label }) => label === name)
  if (line === undefined) return { times, lines: [], seenSince }
  const first = line.values.findIndex((value) => value !== null)
  if (seenSince === null || first <= 0) return { times, lines: [line], seenSince }
  return {
    times: times.slice(first),
    lines: [{ ...line, values: line.values.slice(first) }],
    seenSince: (times[first] as number) < seenSince ? seenSince : null,
  }
}

/** NaN stands for an unknown value. */
function emptySlots(): Float32Array {
  return new Float32Array(HISTORY_SECONDS).fill(Number.NaN)
}

function secondsOf({ atWallMs }: LivePointView): number {
  return atWallMs / 1000
}

function spreadOf(values: readonly number[]) {
  const sorted = values.toSorted((one, other) => one - other)
  return {
    median: sorted[Math.floor((sorted.length - 1) / 2)] ?? null,
    tail: sorted[Math.ceil(sorted.length * 0.95) - 1] ?? null,
    highest: sorted.at(-1) ?? null,
  }
}
