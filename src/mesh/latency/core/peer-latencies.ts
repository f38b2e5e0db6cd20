/**
 * Decides when to ping each peer, and keeps the outcomes.
 *
 * A new peer is pinged soon (spread over a quarter of a second), then each second until it has
 * answered a few times, then once per interval. A failed ping is repeated after 1 s, 2 s, 4 s … up
 * to the interval, so that three failures take seconds, not three intervals. A lost datagram brings
 * the next ping forward: it is the cheapest first sign of trouble. While pings fail, so does the
 * first answered datagram after a loss, as a sign of repair. At most `concurrentPingsMax` pings run
 * at once; the others wait in a queue.
 *
 * A regular ping measures the round trip, and shows that the connection works. It is not needed
 * while datagrams do the first and load reports the second, each at least once per interval.
 *
 * A sample that leaves the distance in doubt is rechecked after 2 s, unless another arrives first.
 * All peers share one budget of rechecks, so their cost does not grow with the mesh.
 *
 * With many peers, regular pings run in rounds, in which each answer starts the next ping. A
 * process that has just woken up needs more CPU for a ping, and pings sent all at once would
 * measure one another. A slow peer holds up nobody, because each peer also has a deadline of its
 * own. Each node has a random phase, so that the rounds of a mesh do not coincide.
 *
 * The driver bounds each ping and reports its end. If a report is missing, the machine counts a
 * loss itself one second after the timeout, too late to compete with the report.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import type { Random } from '../../../base/core/random.ts'
import { SAMPLE_GAP_MS } from '../../../base/core/shortest-round-trip.ts'
import { slowdownOf } from '../../load/core/slow-pace.ts'
import { type LatencySource, type LatencySummary, LatencyWindow } from './latency-window.ts'
import { type LatencyOptions, parseLatencyOptions } from './options.ts'

/**
 * A `probe` is a datagram to a peer that is not pinged. Its answer is the first round trip, and
 * shows the address at which observers can try the peer's port after a crash.
 */
export type LatencyEffect = { readonly kind: 'ping' | 'probe'; readonly peerId: string }

const reportGraceMs = 1_000
const intervalJitter = 0.1
/** Share of the interval within which all pings of a round start. */
const roundShare = 0.1
/** Fewest peers for which rounds pay. */
const roundPeersMin = 8
/** The burst confirms 15 longer paths at once. The refill is a tenth of SWIM's rate of probes. */
const recheckBudget = { burst: 120, refillMs: 10_000 } as const

interface Peer {
  readonly window: LatencyWindow
  phase: 'resting' | 'queued' | 'pinging'
  lastPingAtMs: number
  /** When a datagram was last answered, and when the connection last delivered a report. */
  ackedAtMs: number
  heardAtMs: number
  /** True from a lost datagram or a new connection until the next ping. */
  isPingRequired: boolean
  /** Start of the round that the peer waits for; Infinity if it waits for none. */
  roundMs: number
}

export class PeerLatencies {
  #options: LatencyOptions
  readonly #random: Random
  readonly #isLeftOut: (peerId: string) => boolean
  readonly #hasCopy: (peerId: string) => boolean
  readonly #peers = new Map<string, Peer>()
  /** The next ping of a resting peer, or the missing report of a pinged one. */
  readonly #deadlines = new Deadlines<string>()
  readonly #rechecks = new Deadlines<string>()
  /** The time at which the budget of rechecks is full again. */
  #refilledAtMs = -Infinity
  /** Peers whose ping is due, first come first served. */
  readonly #queue = new Set<string>()
  /** Offset of the rounds, as a share of the interval. */
  #roundPhase: number | null = null
  #pinging = 0

  /**
   * @param isLeftOut whether a ping would open a connection that the node does not keep. Datagrams
   * alone measure such a peer, unless its pings were failing.
   * @param hasCopy whether a peer serves any database. A large mesh pings the others less often.
   * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
   */
  constructor(
    options: Readonly<Partial<LatencyOptions>>,
    random: Random,
    isLeftOut: (peerId: string) => boolean = () => false,
    hasCopy: (peerId: string) => boolean = () => true,
  ) {
    this.#hasCopy = hasCopy
    this.#isLeftOut = isLeftOut
    this.#options = parseLatencyOptions(options)
    this.#random = random
  }

  // --- getters

  get options(): LatencyOptions {
    return this.#options
  }

  get size(): number {
    return this.#peers.size
  }

  get pinging(): number {
    return this.#pinging
  }

  /** Returns the statistics of a peer; null without any. Cached between samples. */
  summary(peerId: string): LatencySummary | null {
    return this.#peers.get(peerId)?.window.summary() ?? null
  }

  // --- inputs

  /** Records a round trip. Ignores unknown peers, and negative and non-finite values. */
  handleRtt(nowMs: number, peerId: string, rttMs: number, source: LatencySource): LatencyEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined || !(rttMs >= 0 && rttMs < Infinity)) return []
    const hadLosses = peer.window.failures('datagram') > 0
    peer.window.handleRtt(nowMs, rttMs, source)
    if (peer.window.isDistanceInDoubt && this.#slowdownOf(peerId) === 1)
      this.#rechecks.set(peerId, nowMs + SAMPLE_GAP_MS)
    else this.#rechecks.delete(peerId)
    if (source !== 'ping') {
      peer.ackedAtMs = nowMs
      if (hadLosses && peer.window.failures('ping') > 0) this.#retrySoon(nowMs, peerId, peer)
      this.#postpone(peerId, peer)
      return []
    }
    this.#rest(nowMs, peerId, peer)
    if (this.#pinging === 0) this.#continueRound(nowMs)
    return this.#startDue(nowMs)
  }

  /** Records that something has arrived on the connection to a peer. */
  handleHeard(nowMs: number, peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    peer.heardAtMs = nowMs
    this.#postpone(peerId, peer)
  }

  handleLost(nowMs: number, peerId: string, source: LatencySource = 'ping'): LatencyEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return []
    peer.window.handleLost(nowMs, source)
    if (source === 'ping') this.#rest(nowMs, peerId, peer)
    // While pings fail, their own schedule goes on.
    else if (peer.phase === 'resting' && peer.window.failures('ping') === 0)
      this.#requirePing(
        peerId,
        peer,
        Math.max(nowMs, peer.lastPingAtMs + this.#options.retryPingMs),
      )
    return this.#startDue(nowMs)
  }

  // --- commands

  /** Pings the peer soon, or soon after `waitMs`. A known peer keeps its window. */
  addPeer(nowMs: number, peerId: string, waitMs = 0): LatencyEffect[] {
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      if (this.#peers.size >= this.#options.peersMax) return []
      peer = {
        window: new LatencyWindow(),
        phase: 'resting',
        lastPingAtMs: -Infinity,
        ackedAtMs: -Infinity,
        heardAtMs: -Infinity,
        isPingRequired: false,
        roundMs: Infinity,
      }
      this.#peers.set(peerId, peer)
    }
    if (peer.phase === 'resting')
      this.#requirePing(
        peerId,
        peer,
        nowMs + waitMs + this.#random() * this.#options.firstPingDelayMsMax,
      )
    return this.#startDue(nowMs)
  }

  removePeer(nowMs: number, peerId: string): LatencyEffect[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return []
    if (peer.phase === 'pinging') this.#pinging--
    this.#queue.delete(peerId)
    this.#deadlines.delete(peerId)
    this.#rechecks.delete(peerId)
    this.#peers.delete(peerId)
    return this.#startDue(nowMs)
  }

  /**
   * Changes the interval for all peers: a peer that rests until its next regular ping is pinged
   * that long after its last one, or at once if that has passed. New and failing peers keep their
   * own pace.
   * @throws MeshError ERR_OPTION_INVALID, and then changes nothing
   */
  setPingInterval(nowMs: number, pingIntervalMs: number): LatencyEffect[] {
    this.#options = parseLatencyOptions({ ...this.#options, pingIntervalMs })
    for (const [peerId, peer] of this.#peers) {
      if (peer.phase !== 'resting' || this.#isNewOrFailing(peer)) continue
      peer.roundMs = Infinity
      const atMs = peer.lastPingAtMs + this.#jittered(pingIntervalMs)
      this.#deadlines.set(peerId, Math.max(nowMs, atMs))
    }
    return this.#startDue(nowMs)
  }

  // --- time

  nextDeadlineMs(): number | null {
    const pingMs = this.#deadlines.nextMs()
    const recheckMs = this.#rechecks.nextMs()
    return recheckMs === null ? pingMs : Math.min(recheckMs, pingMs ?? Infinity)
  }

  handleTimeout(nowMs: number): LatencyEffect[] {
    return this.#startDue(nowMs)
  }

  /** Brings a ping forward that no other sign of life replaces. */
  #requirePing(peerId: string, peer: Peer, atMs: number): void {
    peer.isPingRequired = true
    this.#bringForward(peerId, atMs)
  }

  /** A running ping may still fail for the old reason, so it is then repeated without backoff. */
  #retrySoon(nowMs: number, peerId: string, peer: Peer): void {
    const atMs = Math.max(nowMs, peer.lastPingAtMs + this.#options.retryPingMs)
    if (peer.phase === 'resting') this.#requirePing(peerId, peer, atMs)
    else peer.isPingRequired = true
  }

  /** Lets the peer rest for an interval after the older of its two signs of life. */
  #postpone(peerId: string, peer: Peer): void {
    if (peer.phase !== 'resting' || peer.isPingRequired || this.#isNewOrFailing(peer)) return
    const sinceMs = Math.min(peer.ackedAtMs, peer.heardAtMs)
    const untilMs = sinceMs + this.#restMsMax(peerId)
    if (untilMs <= (this.#deadlines.atMs(peerId) ?? Infinity)) return
    peer.roundMs = Infinity
    this.#deadlines.set(peerId, untilMs)
  }

  #restMsMax(peerId: string): number {
    return (1 + intervalJitter) * this.#options.pingIntervalMs * this.#slowdownOf(peerId)
  }

  #slowdownOf(peerId: string): number {
    return this.#hasCopy(peerId) ? 1 : slowdownOf(this.#peers.size + 1)
  }

  #bringForward(peerId: string, atMs: number): void {
    this.#deadlines.set(peerId, Math.min(atMs, this.#deadlines.atMs(peerId) ?? Infinity))
  }

  /**
   * Schedules the next ping of a peer whose ping has ended. An unexpected report changes nothing.
   */
  #rest(nowMs: number, peerId: string, peer: Peer): void {
    if (peer.phase !== 'pinging') return
    this.#pinging--
    peer.phase = 'resting'
    const { pingIntervalMs, retryPingMs } = this.#options
    const isRegular = !this.#isNewOrFailing(peer)
    if (isRegular && this.#slowdownOf(peerId) > 1)
      return this.#deadlines.set(peerId, nowMs + this.#restMsMax(peerId))
    if (isRegular && this.#peers.size >= roundPeersMin) return this.#joinRound(nowMs, peerId, peer)
    const doublings = peer.isPingRequired ? 0 : Math.max(0, peer.window.failures('ping') - 1)
    const pauseMs = isRegular
      ? pingIntervalMs
      : Math.min(pingIntervalMs, retryPingMs * 2 ** doublings)
    this.#deadlines.set(peerId, nowMs + this.#jittered(pauseMs))
  }

  #joinRound(nowMs: number, peerId: string, peer: Peer): void {
    const { pingIntervalMs } = this.#options
    this.#roundPhase ??= this.#random()
    const round = Math.floor(nowMs / pingIntervalMs - this.#roundPhase) + 1
    // A round that starts soon is left out. One ping in between keeps the gaps below the interval.
    peer.roundMs = Math.max((round + this.#roundPhase) * pingIntervalMs, nowMs + pingIntervalMs / 2)
    this.#deadlines.set(peerId, peer.roundMs + this.#random() * roundShare * pingIntervalMs)
  }

  /** Makes the next ping of a running round due. O(N). */
  #continueRound(nowMs: number): void {
    for (const [peerId, { roundMs }] of this.#peers)
      if (roundMs <= nowMs) return this.#bringForward(peerId, nowMs)
  }

  #isNewOrFailing({ window }: Peer): boolean {
    return window.failures('ping') > 0 || window.answers < this.#options.firstAnswers
  }

  #jittered(pauseMs: number): number {
    return pauseMs * (1 + intervalJitter * (2 * this.#random() - 1))
  }

  /** Brings the pings of due rechecks forward, and returns probes for peers that get no pings. */
  #startRechecks(nowMs: number): LatencyEffect[] {
    const { burst, refillMs } = recheckBudget
    const probes: LatencyEffect[] = []
    for (const peerId of this.#rechecks.takeAllDue(nowMs)) {
      const peer = this.#peers.get(peerId)
      if (peer?.phase !== 'resting' || peer.window.failures('ping') > 0) continue
      const refilledAtMs = Math.max(nowMs, this.#refilledAtMs) + refillMs
      if (refilledAtMs - nowMs > burst * refillMs) continue
      this.#refilledAtMs = refilledAtMs
      if (this.#isLeftOut(peerId)) probes.push({ kind: 'probe', peerId })
      else this.#bringForward(peerId, nowMs)
    }
    return probes
  }

  #startDue(nowMs: number): LatencyEffect[] {
    const effects = this.#startRechecks(nowMs)
    for (const due of this.#deadlines.takeAllDue(nowMs)) {
      const peer = this.#peers.get(due)
      if (peer === undefined) continue
      if (peer.phase === 'pinging') {
        peer.window.handleLost(nowMs, 'ping')
        this.#rest(nowMs, due, peer)
      } else if (peer.window.failures('ping') === 0 && this.#isLeftOut(due)) {
        if (peer.window.answers === 0) effects.push({ kind: 'probe', peerId: due })
        peer.roundMs = Infinity
        this.#deadlines.set(due, nowMs + this.#options.pingIntervalMs)
      } else {
        peer.phase = 'queued'
        peer.roundMs = Infinity
        this.#queue.add(due)
      }
    }
    for (const peerId of this.#queue) {
      if (this.#pinging >= this.#options.concurrentPingsMax) break
      this.#queue.delete(peerId)
      const peer = this.#peers.get(peerId) as Peer
      peer.phase = 'pinging'
      peer.lastPingAtMs = nowMs
      peer.isPingRequired = false
      this.#pinging++
      this.#deadlines.set(peerId, nowMs + this.#options.pingTimeoutMs + reportGraceMs)
      effects.push({ kind: 'ping', peerId })
    }
    return effects
  }
}
