/**
 * The history of the reads that this node's clients have run on one database. The outcome of each
 * read is recorded here once, and routing derives all its timing knowledge from that:
 *
 * - the usual time of a statement, and whether it is too cheap to forward (statement-times.ts);
 * - how quickly each copy answers (paces.ts);
 * - which copies are slow or sick (suspicion.ts, copy-health.ts);
 * - when a read is overdue, which means that it has waited long enough to be retried elsewhere.
 *
 * Reads at suspected or sick copies do not update the usual times, because they would inflate them.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Trouble } from '../../../../databases/copies/core/trouble.ts'
import { CopyHealth, isFarLonger, type HealthOptions } from './copy-health.ts'
import { timeBeside, type Pace } from './pace-fit.ts'
import { Paces } from './paces.ts'
import { StatementTimes, WORK_MS_MIN } from './statement-times.ts'
import { Suspicion, type Sign } from './suspicion.ts'

/**
 * An answer counts as at most this multiple of the usual time, so that a stall distorts no mean.
 */
const SURPRISE_MAX = 10
/**
 * A read is overdue, and may be retried at a different copy, once it has taken `usualRatio` times
 * its usual time, `longestRatio` times its longest recent time, and at least `ms`. At a copy that
 * is sick or recovering for a reason other than slowness, the minimum is only `ifUnwellMs`.
 */
export const OVERDUE = { usualRatio: 10, longestRatio: 2, ms: 500, ifUnwellMs: 100 } as const
/**
 * At most one overdue read is moved away from a healthy copy in this time, so that retries do not
 * add to an overload.
 */
const DEPARTURE_PAUSE_MS = 250
/** A timeout counts against a copy only above this multiple of the statement's longest time. */
const TIMED_OUT_RATIO = 1.25
const FAILS_EVERYWHERE_MS = 60_000
const COPIES_MAX = 1_024

export interface AnsweredRead {
  readonly peerId: string
  /**
   * The statement without its literal values. Statements with the same outline share statistics.
   */
  readonly outline: string
  /** The time of the read without its round trip. */
  readonly workMs: number
  /** The time of the read by this node's clock. Differs from `workMs` if a peer measured that. */
  readonly ownMs?: number
  readonly distanceMs: number
  /** The number of this node's statements that were running at the copy, including this one. */
  readonly running: number
  /** The copy's host has idle cores, so concurrent statements do not explain a slow read. */
  readonly isHostIdle?: boolean
  /** This node's host has no CPU to spare, which adds to the time of a read at any copy. */
  readonly isStarved?: boolean
  readonly isLocal?: boolean
  /** The CPU time that the read has cost the local server, if that is known (host-costs.ts). */
  readonly costMs?: number | undefined
}

/** The copy that a read gave up on before it got a result, and the reason. */
export interface Departure extends Trouble {
  readonly peerId: string
}

/**
 * Whether a copy whose reads look slow may be suspected, so that reads avoid it. That requires that
 * load does not explain the slowness, and that a different copy could take the reads.
 */
export type MaySuspect = (peerId: string, sign: Sign) => boolean

type Answer = Parameters<CopyHealth['handleAnswerElsewhere']>[1]

interface Copy {
  readonly health: CopyHealth
  readonly suspicion: Suspicion
  departedAtMs: number
  answeredAtMs: number
  answers: number
}

export class ReadRecord {
  readonly statements = new StatementTimes()
  readonly #paces = new Paces()
  readonly #options: HealthOptions
  readonly #maySuspect: MaySuspect
  readonly #copies = new RecentMap<string, Copy>(COPIES_MAX)
  /** The copies that are not healthy; usually none. */
  readonly unwell = new RecentMap<string, CopyHealth>(COPIES_MAX)

  constructor(options: HealthOptions, maySuspect: MaySuspect) {
    this.#options = options
    this.#maySuspect = maySuspect
  }

  /** Returns undefined for a healthy copy. */
  healthOf(nowMs: number, peerId: string): CopyHealth | undefined {
    const health = this.unwell.get(peerId)
    health?.handleTime(nowMs)
    if (health?.state !== 'healthy') return health
    this.unwell.delete(peerId)
    return undefined
  }

  paceAt(nowMs: number, peerId: string): Pace {
    const age = this.#paces.ageAt(nowMs)
    const pace = this.#paces.at(age, peerId)
    const health = this.healthOf(nowMs, peerId)
    if (health?.isSlow !== true || !health.isAvoided(nowMs)) return pace
    const factor = Math.max(1, (health.slowness * this.#paces.at(age, '').alone) / pace.alone)
    return { alone: factor * pace.alone, perStatement: factor * pace.perStatement }
  }

  /** Whether reads currently avoid a copy, or a read gave up on it in the last 500 ms. */
  isInDoubt(nowMs: number, peerId: string): boolean {
    const departedAtMs = this.#copies.get(peerId)?.departedAtMs ?? -Infinity
    return (
      nowMs < departedAtMs + OVERDUE.ms || this.healthOf(nowMs, peerId)?.isAvoided(nowMs) === true
    )
  }

  hasAnsweredSince(sinceMs: number, peerId: string): boolean {
    return (this.#copies.get(peerId)?.answeredAtMs ?? -Infinity) > sinceMs
  }

  /** Returns the number of reads that each copy has answered so far. */
  answers(): Map<string, number> {
    return new Map([...this.#copies].map(([peerId, { answers }]) => [peerId, answers]))
  }

  isPaceKnown(nowMs: number, peerId: string): boolean {
    return this.#paces.isKnown(this.#paces.ageAt(nowMs), peerId)
  }

  /**
   * Returns how long statements may wait at a copy before they count as overdue and may be retried
   * elsewhere. If a statement's usual time is unknown, the result is Infinity, except at a copy
   * that is sick for a reason other than slowness. With empty `outlines`, the result is the limit
   * on waiting for a connection.
   * @param queue the multiple of their usual time that the statements would take at a different
   * copy
   */
  overdueMs(nowMs: number, peerId: string, outlines: readonly string[], queue = 1): number {
    const health = this.healthOf(nowMs, peerId)
    const isUnwell = health !== undefined && health.state !== 'suspected' && !health.isSlow
    const isSick = isUnwell && health.state === 'sick'
    const { slowRatio, slowMarginMs } = this.#options
    let expectedMs = 0
    for (const outline of outlines) {
      const statement = this.statements.get(outline)
      if (statement?.isKnown !== true) expectedMs += isSick ? OVERDUE.ms : Infinity
      // At a sick copy, a slow read already proves that the copy has not recovered.
      else if (isSick) expectedMs += slowRatio * statement.usual.mean
      else
        expectedMs += Math.max(
          Math.max(OVERDUE.usualRatio, slowRatio) * statement.usual.mean,
          OVERDUE.longestRatio * statement.longestMs,
        )
    }
    return Math.max(isUnwell ? OVERDUE.ifUnwellMs : OVERDUE.ms, slowMarginMs, queue * expectedMs)
  }

  /**
   * Whether an overdue read may move away from a copy now. It always may if the copy is sick.
   * Otherwise moves are rate-limited, and a read that has moved before (`hasLeft`) stays, because
   * it is probably slow everywhere.
   */
  mayDepart(nowMs: number, peerId: string, hasLeft: boolean): boolean {
    if (this.healthOf(nowMs, peerId)?.state === 'sick') return true
    return !hasLeft && nowMs >= this.#copyOf(peerId).departedAtMs + DEPARTURE_PAUSE_MS
  }

  /**
   * Whether a statement has recently failed with this error at several copies: retries are futile.
   */
  failsEverywhere(nowMs: number, outline: string, { code, error = code }: Trouble): boolean {
    const failure = this.statements.get(outline)?.failure
    return failure?.text === error && nowMs < failure.untilMs
  }

  handleFailsEverywhere(nowMs: number, outline: string, { code, error = code }: Trouble): void {
    this.statements.add(outline).failure = { text: error, untilMs: nowMs + FAILS_EVERYWHERE_MS }
  }

  handleAnswer(nowMs: number, read: AnsweredRead): void {
    const { peerId, outline, workMs, distanceMs, running, costMs } = read
    const copy = this.#copies.get(peerId) ?? this.#copyOf(peerId)
    const { health, suspicion } = copy
    copy.answeredAtMs = nowMs
    copy.answers++
    const paces = this.#paces
    const isCold = paces.handleAnswer(peerId)
    const age = paces.ageAt(nowMs)
    const pace = paces.at(age, peerId)
    const queue = timeBeside(running - 1, pace) / pace.alone
    const aloneMs = Math.max(WORK_MS_MIN, workMs / queue)
    const known = this.statements.get(outline)
    const usualMs = known !== undefined && known.runs > 0 ? known.usual.mean : Infinity
    const ms = read.isHostIdle === true ? workMs : aloneMs
    const isLate = known?.isKnown === true && !isCold && isFarLonger(ms, usualMs, this.#options)
    health.distanceMs = distanceMs
    // While a copy is suspected, its reads run at other copies for comparison. They may be slow
    // statements, so they must not raise a suspicion against those copies.
    const isCompared = this.unwell.size > 0 && this.#hasSuspect(nowMs)
    if (this.unwell.size > 0) {
      const { ownMs = workMs } = read
      const answer = { outline, startedMs: nowMs - ownMs, workMs, aloneMs, distanceMs }
      // Compare a suspected copy with other copies by the same clock, which is this node's.
      const asCompared = { ...answer, workMs: ownMs, aloneMs: Math.max(WORK_MS_MIN, ownMs / queue) }
      if (!this.#handleAnswerWhileUnwell(nowMs, peerId, answer, asCompared, usualMs)) return
    }
    const lateRatio = known?.lateRatio ?? 0
    const sign =
      isCompared || health.ignores(nowMs, outline, ms)
        ? null
        : suspicion.handleRead(nowMs, { outline, ms, isLate, lateRatio })
    if (sign !== null) this.#handleSign(nowMs, read, sign, { hereMs: ms, usualMs, aloneMs })
    if (isCold && workMs > usualMs) return
    const countedMs = Math.min(aloneMs, SURPRISE_MAX * pace.alone * usualMs)
    const { isStarved = false } = read
    const run = { aloneMs, countedMs, isLate, costMs, isStarved }
    const newUsualMs = this.statements.handleRun(nowMs, age, outline, run)
    // A statement's first run says nothing about the copy's speed, as there is no usual time yet.
    if (isCold || usualMs === Infinity) return
    // Keep a starved host's local reads out of the average speed, which is assumed for new peers.
    const isTypical = !(isStarved && read.isLocal === true)
    paces.add(age, peerId, running - 1, (countedMs * queue) / newUsualMs, isTypical)
  }

  /**
   * Updates the health of the copies after a read, while some copy is not healthy. Returns whether
   * the read may update the usual times: false if it ran at a suspected or sick copy.
   */
  #handleAnswerWhileUnwell(
    nowMs: number,
    peerId: string,
    answer: Answer,
    asCompared: Answer,
    usualMs: number,
  ): boolean {
    const own = this.healthOf(nowMs, peerId)
    if (own === undefined || own.state === 'recovering') {
      own?.handleAnswer(nowMs, answer, usualMs)
      for (const other of [...this.unwell.keys()])
        if (other !== peerId) this.healthOf(nowMs, other)?.handleAnswerElsewhere(nowMs, asCompared)
      return true
    }
    own.handleAnswer(nowMs, answer, usualMs)
    // If the copy has recovered and this read was faster than its recorded speed predicts, drop the
    // old measurements. They would keep reads away from the copy.
    const { alone } = this.#paces.at(this.#paces.ageAt(nowMs), peerId)
    const hasRecovered = own.state !== 'sick' && own.state !== 'suspected'
    if (hasRecovered && answer.aloneMs < alone * usualMs) this.#paces.forget(peerId)
    return false
  }

  #handleSign(
    nowMs: number,
    { peerId, outline }: AnsweredRead,
    sign: Sign,
    { hereMs, usualMs, aloneMs }: Readonly<Record<'hereMs' | 'usualMs' | 'aloneMs', number>>,
  ): void {
    const { health, suspicion } = this.#copyOf(peerId)
    if (health.state === 'recovering' && sign === 'late' && this.#maySuspect(peerId, sign))
      health.blame(nowMs, { code: 'slow', hereMs, elsewhereMs: usualMs }, outline)
    else if (this.#heeds(nowMs, peerId, sign))
      health.suspect(nowMs, sign, { code: 'slow', hereMs }, suspicion.timesMs)
    else return
    health.slowness = sign === 'long' ? this.#options.slowRatio : aloneMs / usualMs
    suspicion.clear()
    this.unwell.set(peerId, health)
  }

  #hasSuspect(nowMs: number): boolean {
    return [...this.unwell.keys()].some((id) => this.healthOf(nowMs, id)?.state === 'suspected')
  }

  /**
   * Whether a sign of slowness may make the copy suspected now. Only one copy is suspected at a
   * time, so that the other copies are available for comparison.
   */
  #heeds(nowMs: number, peerId: string, sign: Sign, maySuspect = this.#maySuspect): boolean {
    if (this.#hasSuspect(nowMs)) return false
    return this.#copyOf(peerId).health.heeds(nowMs, sign) && maySuspect(peerId, sign)
  }

  /**
   * Records that statements are overdue at a copy after `ms`. Their parameter values may be the
   * cause. So unless the copy is sick, later runs may take twice that time before they are overdue,
   * until a different copy proves to be much faster.
   */
  handleOverdue(nowMs: number, peerId: string, outlines: readonly string[], ms: number): void {
    this.#copyOf(peerId).departedAtMs = nowMs
    if (this.healthOf(nowMs, peerId)?.state === 'sick') return
    for (const outline of outlines) this.#bePatient(outline, ms)
  }

  /**
   * Records that a read gave up on a copy. If the copy is already sick with the same kind of
   * trouble, the read counts as a failed trial.
   */
  handleDeparture(nowMs: number, { peerId, ...trouble }: Departure, outline?: string): void {
    const health = this.healthOf(nowMs, peerId)
    this.#copyOf(peerId).departedAtMs = nowMs
    if (health?.state === 'sick' && health.trouble?.code === trouble.code)
      health.blame(nowMs, { ...health.trouble, ...trouble }, outline)
  }

  /**
   * Records that a read which gave up on one copy was answered by a different copy in
   * `elsewhereMs`. Marks the first copy as sick, unless the read was also slow at the second.
   */
  handleRescue(nowMs: number, departure: Departure, elsewhereMs: number, outline?: string): void {
    const { peerId, ...trouble } = departure
    const { hereMs } = trouble
    const statement = outline === undefined ? undefined : this.statements.get(outline)
    if (hereMs !== undefined && !isFarLonger(hereMs, elsewhereMs, this.#options))
      return this.#bePatient(outline, elsewhereMs)
    if (statement !== undefined && hereMs !== undefined)
      statement.longestMs = Math.max(elsewhereMs, statement.usual.mean)
    const { health } = this.#copyOf(peerId)
    health.handleTime(nowMs)
    health.blame(nowMs, hereMs === undefined ? trouble : { ...trouble, elsewhereMs }, outline)
    this.unwell.set(peerId, health)
  }

  /**
   * Records that a read is overdue or has hit damaged data, but cannot be retried elsewhere. A
   * healthy copy only becomes suspected, so that later runs at other copies can be compared with
   * it.
   */
  handleStuck(
    nowMs: number,
    { peerId, ...trouble }: Departure,
    outline: string,
    maySuspect?: MaySuspect,
  ): void {
    const { hereMs = Infinity } = trouble
    const state = this.healthOf(nowMs, peerId)?.state
    const { health } = this.#copyOf(peerId)
    if (state === 'sick' || state === 'recovering') return health.blame(nowMs, trouble, outline)
    if (health.ignores(nowMs, outline, hereMs) || !this.#heeds(nowMs, peerId, 'late', maySuspect))
      return
    health.suspect(nowMs, 'late', trouble, [[outline, hereMs]])
    this.unwell.set(peerId, health)
  }

  /**
   * Records that a timeout has ended a read after `hereMs`. That counts against the copy if it is
   * far longer than usual, unless reads wait at a different copy too. Then the statement is slow
   * everywhere, and timeouts of that length no longer count.
   */
  handleTimedOut(nowMs: number, peerId: string, outline: string, hereMs: number): void {
    const statement = this.statements.get(outline)
    if (statement?.isKnown !== true || hereMs < TIMED_OUT_RATIO * statement.longestMs) return
    if (!isFarLonger(hereMs, statement.usual.mean, this.#options)) return
    const waitsAt = (id: string): boolean => this.healthOf(nowMs, id)?.trouble?.code === 'overdue'
    if ([...this.unwell.keys()].some((id) => id !== peerId && waitsAt(id)))
      return statement.handleDuration(hereMs)
    // No estimate of a copy's speed sees a failed read, so nothing else would move the next one.
    this.handleStuck(nowMs, { peerId, code: 'overdue', hereMs }, outline, () => true)
  }

  #bePatient(outline: string | undefined, ms: number): void {
    if (outline !== undefined) this.statements.get(outline)?.handleDuration(ms)
  }

  #copyOf(peerId: string): Copy {
    let copy = this.#copies.get(peerId)
    if (copy === undefined) {
      const suspicion = new Suspicion(this.#options.slowMarginMs)
      const health = new CopyHealth(this.#options)
      copy = { health, suspicion, departedAtMs: -Infinity, answeredAtMs: -Infinity, answers: 0 }
      this.#copies.set(peerId, copy)
    }
    return copy
  }
}
