/**
 * One observer's view of one subject: the pings of a watch, their outcomes, the answer of the
 * subject's port, and the verdict that follows. watches.ts decides when to ping and whom to report
 * to.
 *
 * - dead, `refused`: the port refuses connections and a ping went unanswered. The process is gone.
 * - dead, `silent`: the host does not even answer a TCP connect, this node has heard others since
 *   the watch began, and `silentPings` in a row went unanswered.
 * - dead, `probe`: the host accepts connections, but the process hangs. The pings went unanswered
 *   as for `silent`, the subject has not refuted its suspicion for `hungAfterMs`, and it was not
 *   busy before. A member on probation is never a suspect, and must be silent for
 *   `hungOnProbationAfterMs` instead.
 * - lossy: of the last n pings at least max(LOSS_RATIO_MIN, r + max(LOSS_MARGIN, LOSS_DEVIATIONS ·
 *   σ)) were lost, and some were answered or the host is silent.
 * - well: some of the last pings were answered, the latest among them.
 * - none: otherwise, for example while a process that may hang still has time to answer.
 *
 * Rapid (ATC'18 §4) calls an edge faulty at 40 % of the last 10 pings. Extension: r is this node's
 * loss to all other members, by Laplace's rule over m pings, and σ = √(r (1 − r) (1/n + 1/(m + 2)))
 * the standard error of the difference, so that a lossy network condemns nobody.
 */
import { isActive, type MemberEntry } from '../members/member-table.ts'
import type { Evidence, Report } from '../types.ts'
import type { DirectLoss } from './direct-loss.ts'

/** Least pings over which one observer measures loss. All observers together need LOSS_PINGS. */
export const LOSS_PINGS_MIN = 10
export const LOSS_PINGS = 60
export const LOSS_RATIO_MIN = 0.4
export const LOSS_MARGIN = 0.35
/** Weighs more than LOSS_MARGIN where pings are few and the network loses many. */
export const LOSS_DEVIATIONS = 2.5
/** Unanswered pings, over all observers together, that show a silent host. */
export const SILENT_PINGS = 12
export const SILENT_PINGS_MIN = 3
/** The chance, at this node's own loss, that all answers of a living member were lost. */
export const SILENCE_CHANCE = 0.02
/** The first pings follow quickly, to tell dead from living; the later ones measure loss. */
export const FAST_PINGS = 4
export const WATCH_PINGS = 12
export const WATCH_PINGS_MAX = 36

/** Share of the live observers that must find the subject dead. */
export const HIGH_SHARE = 0.7
/** Share of the live observers that must find it dead or lossy. */
export const LOSSY_SHARE = 0.8
/** Share of the live observers above which the watch goes on. */
export const LOW_SHARE = 0.3
/**
 * Share of all observers that must be alive here: a node that sees fewer alive is probably cut off
 * itself, and reaches no early verdict.
 */
export const LIVE_SHARE_MIN = 0.5

export type ConnectResult = 'open' | 'refused' | 'silent'
export type Fault = 'dead' | 'lossy'

interface WatchPing {
  readonly sequence: number
  readonly sentMs: number
  outcome: 'pending' | 'answered' | 'lost'
}

/** The local node's state that a verdict depends on, beside the watch itself. */
export interface WatchContext {
  readonly nowMs: number
  readonly directLoss: DirectLoss
  /** Observers that are alive here, this node included. */
  readonly liveObservers: number
  /** This node has heard other members since the watch began. */
  readonly hearsOthers: boolean
  /** Silence after which a suspect counts as hung, although its host accepts connections. */
  readonly hungAfterMs: number
  /** The same for a member on probation: as long as a probe and the shortest suspicion take. */
  readonly hungOnProbationAfterMs: number
}

export class Watch {
  readonly subject: MemberEntry
  readonly startedMs: number
  readonly evidence: Evidence
  observers: readonly string[]
  /** The latest verdict of each other observer. */
  readonly reports = new Map<string, Report['verdict']>()
  /** The last WATCH_PINGS_MAX pings. */
  readonly pings: WatchPing[] = []
  sent = 0
  /** Number of pings that follow one another quickly. */
  fastUntil = FAST_PINGS
  connect: ConnectResult | null = null
  /** TCP connects since the last answered ping. */
  connects = 0
  connectedMs: number
  /** Silent connects in a row. */
  silences = 0
  /** The subject's last sign of life other than an answer to a ping; earlier losses don't count. */
  heardMs: number
  /** True if the subject was pinged over its connection since its last sign of life. */
  isStreamPinged = false
  /** A member on probation has until then to answer that ping. */
  streamGraceUntilMs = -Infinity
  /** True once a stall of this node has voided the pings. */
  hasRestarted = false
  nextPingMs: number
  nextCheckMs = Infinity
  /** The verdict last sent to the other observers. */
  reported: Report['verdict'] | null = null
  /** When that verdict was last sent again; at first the start of the watch. */
  repeatedMs: number

  constructor({
    subject,
    evidence,
    observers,
    startedMs,
  }: Pick<Watch, 'subject' | 'evidence' | 'observers' | 'startedMs'>) {
    this.subject = subject
    this.evidence = evidence
    this.observers = observers
    this.startedMs = this.connectedMs = this.heardMs = this.nextPingMs = this.repeatedMs = startedMs
  }

  get lostInARow(): number {
    let lost = 0
    for (const { outcome, sentMs } of this.pings.toReversed()) {
      if (outcome === 'answered' || sentMs < this.heardMs) break
      if (outcome === 'lost') lost++
    }
    return lost
  }

  /** Send time of the first ping since the subject's last sign of life. */
  get silentSinceMs(): number {
    const lastAnswered = this.pings.findLastIndex(
      ({ outcome, sentMs }) => outcome === 'answered' || sentMs < this.heardMs,
    )
    return this.pings[lastAnswered + 1]?.sentMs ?? this.startedMs
  }

  /** Whether the last ping is unanswered. */
  get isUnheard(): boolean {
    const last = this.pings.at(-1)
    return last !== undefined && last.outcome !== 'answered' && last.sentMs >= this.heardMs
  }

  /** The verdict by the rules in the file header, or null for none. */
  verdict(context: WatchContext): Report['verdict'] | null {
    const { lostInARow, connect } = this
    if (connect === 'refused' && lostInARow >= 1) return 'dead'
    const isSilent = context.hearsOthers && lostInARow >= this.silentPings(context)
    if (connect === 'silent' && isSilent) return 'dead'
    if (connect === 'open' && isSilent && context.nowMs >= this.hungAtMs(context)) return 'dead'
    // In a lossy network it takes every ping of a long watch to single out a member.
    const wanted = context.directLoss.isNetworkLossy(context.nowMs, this.subject.peerId)
      ? WATCH_PINGS_MAX - 1
      : Math.min(
          WATCH_PINGS_MAX - 1,
          Math.max(LOSS_PINGS_MIN, Math.ceil(LOSS_PINGS / context.liveObservers)),
        )
    const settled = this.pings.filter(({ outcome }) => outcome !== 'pending').slice(-wanted)
    const answered = settled.filter(({ outcome }) => outcome === 'answered').length
    if (
      settled.length >= wanted &&
      (answered > 0 || connect === 'silent') &&
      1 - answered / settled.length >= this.#lossyThreshold(context, settled.length)
    )
      return 'lossy'
    return answered > 0 && lostInARow === 0 ? 'well' : null
  }

  /**
   * Returns when the subject counts as hung if it stays silent: never for one that is alive, nor
   * for a busy suspect, which keeps its whole suspicion time.
   */
  hungAtMs({ hungAfterMs, hungOnProbationAfterMs }: WatchContext): number {
    const { suspicion, busyUntilMs, probationUntilMs } = this.subject
    if (probationUntilMs !== null)
      return Math.max(this.silentSinceMs + hungOnProbationAfterMs, this.streamGraceUntilMs)
    if (suspicion === null || suspicion.startedMs < busyUntilMs) return Infinity
    return Math.max(suspicion.startedMs, this.silentSinceMs) + hungAfterMs
  }

  /**
   * Whether a member on probation was hung or dead for twice the time in which its observers should
   * agree. No suspicion expires for such a member, so this observer then decides alone.
   */
  isVerdictOverdue({ nowMs, hungOnProbationAfterMs }: WatchContext): boolean {
    return (
      this.subject.probationUntilMs !== null &&
      (this.connect === 'refused' || (this.connect === 'open' && this.isStreamPinged)) &&
      this.lostInARow >= SILENT_PINGS_MIN &&
      nowMs >= Math.max(this.silentSinceMs + 2 * hungOnProbationAfterMs, this.streamGraceUntilMs)
    )
  }

  /** Unanswered pings in a row that are this observer's part in finding a silent host. */
  silentPings({ nowMs, directLoss, liveObservers }: WatchContext): number {
    const improbable = Math.ceil(
      Math.log(SILENCE_CHANCE) / Math.log(directLoss.ratio(nowMs, this.subject.peerId)),
    )
    return Math.min(
      WATCH_PINGS,
      Math.max(SILENT_PINGS_MIN, Math.ceil(SILENT_PINGS / liveObservers), improbable),
    )
  }

  /** The observers that agree with this node's own finding, or null when they are too few. */
  agreeing(fault: Fault, live: readonly string[], selfId: string): readonly string[] | null {
    if (live.length < LIVE_SHARE_MIN * this.observers.length) return null
    // An answer contradicts a death, but not a loss: a lossy member answers now and then.
    if (fault === 'dead' && this.#observersWith(['well'], live, selfId, fault).length > 0)
      return null
    const counted: ReadonlyArray<Fault> = fault === 'dead' ? ['dead'] : ['dead', 'lossy']
    const agreeing = this.#observersWith(counted, live, selfId, fault)
    const share = fault === 'dead' ? HIGH_SHARE : LOSSY_SHARE
    const quorum = Math.max(Math.min(2, live.length), Math.ceil(share * live.length))
    return agreeing.length >= quorum ? agreeing : null
  }

  /** The live observers that have found the subject dead, in their rank. */
  findingDead(live: readonly string[], selfId: string): readonly string[] {
    return this.#observersWith(['dead'], live, selfId, this.reported)
  }

  /** Counts pings without an answer in time as lost, and returns their number. */
  takeLost(nowMs: number, timeoutMs: number): number {
    const overdue = this.pings.filter(
      ({ outcome, sentMs }) => outcome === 'pending' && nowMs >= sentMs + timeoutMs,
    )
    for (const ping of overdue) ping.outcome = 'lost'
    const next = this.pings.find(({ outcome }) => outcome === 'pending')
    this.nextCheckMs = next === undefined ? Infinity : next.sentMs + timeoutMs
    return overdue.length
  }

  /**
   * Reports whether the watch has sent all its pings, and the subject is neither suspect, on
   * probation, nor disputed among its observers.
   */
  isDone(context: WatchContext, live: readonly string[], selfId: string): boolean {
    const { subject, sent } = this
    if (subject.probationUntilMs !== null) return false
    if (!isActive(subject) || sent >= WATCH_PINGS_MAX) return true
    if (sent < WATCH_PINGS || subject.state === 'suspect') return false
    return !this.#isDisputed(context, live, selfId)
  }

  /** Whether the live observers are divided: more than LOW_SHARE find the subject faulty. */
  #isDisputed(context: WatchContext, live: readonly string[], selfId: string): boolean {
    const faulty = this.#observersWith(['dead', 'lossy'], live, selfId, this.verdict(context))
    return faulty.length > LOW_SHARE * live.length
  }

  /** The evidence behind a verdict. */
  evidenceOf(verdict: Report['verdict']): Evidence {
    if (verdict === 'well') return 'probe'
    if (verdict === 'lossy') return 'lossy'
    if (this.connect === 'refused' || this.connect === 'silent') return this.connect
    return 'probe'
  }

  report(verdict: Report['verdict']): Report {
    const { peerId, incarnation } = this.subject
    return { peerId, incarnation, verdict, evidence: this.evidenceOf(verdict) }
  }

  /** The live observers whose verdict is one of `wanted`; `own` is the verdict of this node. */
  #observersWith(
    wanted: ReadonlyArray<Report['verdict']>,
    live: readonly string[],
    selfId: string,
    own: Report['verdict'] | null,
  ): string[] {
    return live.filter((peerId) => {
      const verdict = peerId === selfId ? own : this.reports.get(peerId)
      return verdict !== undefined && verdict !== null && wanted.includes(verdict)
    })
  }

  /** The loss ratio of `pings` pings that this node's loss to all others does not explain. */
  #lossyThreshold({ nowMs, directLoss }: WatchContext, pings: number): number {
    const others = directLoss.sample(nowMs, this.subject.peerId)
    const deviation = Math.sqrt(
      others.ratio * (1 - others.ratio) * (1 / pings + 1 / (others.pings + 2)),
    )
    return Math.max(
      LOSS_RATIO_MIN,
      others.ratio + Math.max(LOSS_MARGIN, LOSS_DEVIATIONS * deviation),
    )
  }
}
