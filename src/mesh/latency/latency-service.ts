/**
 * Stores the measurements of the path to each peer: traffic of the last seconds, and a day of
 * history for `rdb db:latency`. It sends nothing itself.
 */
import { LatencyHistory, type LatencyKind, type LatencyMinute } from './core/history.ts'
import type { LatencySource, LatencySummary } from './core/latency-window.ts'
import { type QueryTraffic, TrafficMeter, type TrafficSummary } from './core/traffic.ts'
import { type Clock, wallOf } from '../../base/time/clock.ts'
import type { LatencyNodeView, LatencyPointView, LatencySpanView, LatencyView } from './views.ts'

const hourMs = 3_600_000
/** Maximum points that a chart on a screen can show. */
const pointsMax = 240
/**
 * Maximum points of all nodes in a view, about 100 bytes each: the view must fit into one line of
 * the control protocol.
 */
const pointsOfViewMax = 6_000

/** A node that serves the database of a view. */
interface ServingNode extends Pick<
  LatencyNodeView,
  'name' | 'peerId' | 'state' | 'status' | 'statusReason' | 'role'
> {
  readonly type: 'local' | 'remote'
  readonly isListed?: true
  readonly beside?: Pick<LatencyNodeView, 'name' | 'peerId'>
  readonly latencyMs?: number | null
}

/** Round trips to a peer, stored by an earlier run of the node. */
export interface EarlierMinute extends Omit<LatencyMinute, 'atMs'> {
  readonly peerId: string
  /** Unix time of the beginning of the minute. */
  readonly wallMs: number
}

export interface LatencyServiceDeps {
  readonly clock: Clock
  /** Latency at which a path loses half of its quality. */
  readonly thresholdMs: number
  /** The last 100 outcomes, for peers with little traffic. */
  readonly latencyTo: (peerId: string) => LatencySummary | null
}

interface Span {
  readonly spanMs: number
  readonly pointMs: number
}

export class LatencyService {
  readonly #deps: LatencyServiceDeps
  readonly #traffic: TrafficMeter
  readonly #history = new LatencyHistory()
  /** Beginning of the history: this run's start, or what an earlier run stored. */
  #sinceMs: number

  constructor(deps: LatencyServiceDeps) {
    this.#deps = deps
    this.#sinceMs = deps.clock.nowMs()
    this.#traffic = new TrafficMeter({ thresholdMs: deps.thresholdMs })
  }

  readonly handleRtt = (peerId: string, rttMs: number, source: LatencySource): void => {
    const nowMs = this.#deps.clock.nowMs()
    this.#traffic.handleRtt(nowMs, peerId, rttMs, source)
    this.#history.handleSample(nowMs, peerId, 'round-trip', rttMs)
  }

  /** Keeps the round trip to a listed PostgreSQL server. */
  handleServerRtt(address: string, rttMs: number): void {
    this.#history.handleSample(this.#deps.clock.nowMs(), address, 'round-trip', rttMs)
  }

  readonly handleLost = (peerId: string, source: LatencySource): void => {
    this.#traffic.handleLost(this.#deps.clock.nowMs(), peerId, source)
  }

  /** Call it when the answer to a forwarded query has ended. */
  handleQuery(nowMs: number, peerId: string, query: QueryTraffic): void {
    this.#traffic.handleQuery(nowMs, peerId, query)
    this.#history.handleSample(nowMs, peerId, 'first-byte', query.roundTripMs)
  }

  /** Restores stored minutes, except damaged ones and those older than a day. */
  restore(minutes: readonly EarlierMinute[]): void {
    const { clock } = this.#deps
    const [nowMs, nowWallMs] = [clock.nowMs(), clock.wallMs()]
    for (const { peerId, wallMs, ...figures } of minutes) {
      const atMs = nowMs - (nowWallMs - wallMs)
      if (this.#history.restore(nowMs, peerId, 'round-trip', { atMs, ...figures }))
        this.#sinceMs = Math.min(this.#sinceMs, atMs)
    }
  }

  forget(peerId: string): void {
    this.#traffic.forget(peerId)
    this.#history.forget(peerId)
  }

  /** Null when there was no traffic for 15 s. */
  traffic(peerId: string): TrafficSummary | null {
    return this.#traffic.summary(this.#deps.clock.nowMs(), peerId)
  }

  /** Latencies to the other nodes among `nodes`, over the last `hours` (at most 24). */
  view(
    { database, nodes }: { readonly database: string; readonly nodes: readonly ServingNode[] },
    hours: number,
  ): LatencyView {
    const { clock, thresholdMs } = this.#deps
    const spanMs = hours * hourMs
    const remote = nodes.filter(({ type }) => type === 'remote')
    const points = Math.min(pointsMax, Math.floor(pointsOfViewMax / Math.max(1, remote.length)))
    const pointMs = this.#history.pointMs(spanMs, points)
    const spanStartMs = this.#history.spanStartMs(clock.nowMs(), spanMs)
    return {
      database,
      hours,
      thresholdMs,
      pointMs,
      sinceWallMs: wallOf(clock, Math.max(this.#sinceMs, spanStartMs)),
      // The peer beside a listed server stands for its host.
      nodes: remote.map((node) => this.#nodeView({ ...node, ...node.beside }, { spanMs, pointMs })),
    }
  }

  #nodeView(
    { name, peerId, state, status, statusReason, role, isListed, latencyMs = null }: ServingNode,
    span: Span,
  ): LatencyNodeView {
    const last = this.#history.last(peerId, 'round-trip')
    const traffic = this.traffic(peerId)
    return {
      name,
      peerId,
      state,
      status,
      statusReason,
      role,
      currentMs: last?.ms ?? (isListed === true ? latencyMs : null),
      currentAtWallMs: last === null ? null : wallOf(this.#deps.clock, last.atMs),
      roundTrips: this.#span(peerId, 'round-trip', span),
      firstBytes: this.#span(peerId, 'first-byte', span),
      points: this.#points(peerId, span),
      traffic,
      quality: traffic?.quality ?? this.#deps.latencyTo(peerId)?.quality ?? null,
    }
  }

  #points(peerId: string, span: Span): LatencyPointView[] {
    const { clock } = this.#deps
    return this.#history
      .points(clock.nowMs(), peerId, 'round-trip', span)
      .map(({ atMs, samples, meanMs, minMs, maxMs }) => ({
        atWallMs: wallOf(clock, atMs),
        samples,
        meanMs: toMicroseconds(meanMs),
        minMs: toMicroseconds(minMs),
        maxMs: toMicroseconds(maxMs),
      }))
  }

  #span(peerId: string, kind: LatencyKind, { spanMs }: Span): LatencySpanView | null {
    const { clock } = this.#deps
    const span = this.#history.span(clock.nowMs(), peerId, kind, spanMs)
    if (span === null) return null
    const { minAtMs, maxAtMs, samples, meanMs, minMs, maxMs } = span
    const times = { minAtWallMs: wallOf(clock, minAtMs), maxAtWallMs: wallOf(clock, maxAtMs) }
    return { samples, meanMs, minMs, maxMs, ...times }
  }
}

function toMicroseconds(ms: number): number {
  return Math.round(ms * 1_000) / 1_000
}
