/**
 * Tracks the health of one copy of a database, judged by the reads of this node's clients. A copy
 * counts as sick only after a different copy has done better with the same statement. So no copy is
 * blamed for a statement that is slow or fails everywhere.
 *
 *     healthy    ─▶ suspected   its reads look slow (suspicion.ts), or a read is stuck there
 *     healthy    ─▶ sick        a read gave up on this copy, and a different copy answered it
 *     suspected  ─▶ sick        the same statements do better at other copies
 *     suspected  ─▶ healthy     they do no better at other copies
 *     sick       ─▶ recovering  a trial read succeeds
 *     recovering ─▶ sick        the trouble returns
 *     recovering ─▶ healthy     there is no trouble for a while
 *
 * Reads avoid a suspected copy for a few seconds, and a sick copy until a trial read is due. The
 * pause before a trial doubles with each relapse. After a false suspicion the copy is not suspected
 * for a while, and that time doubles with each further false suspicion.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Trouble } from '../../../../databases/copies/core/trouble.ts'
import type { RoutingOptions } from '../options.ts'
import { COLD_ANSWERS } from './paces.ts'
import type { Sign } from './suspicion.ts'

/**
 * Each comparison of a suspected copy with a different copy is a vote. A lead of this many votes
 * decides whether the suspected copy is sick or healthy.
 */
const COMPARISONS = 2
const SUSPECTED_MS = 3_000
/**
 * After a copy was wrongly suspected because of long reads, long reads raise no new suspicion for
 * `ms`. The time doubles with each false suspicion, up to `msMax`.
 */
const TRUSTED = { ms: 30_000, msMax: 600_000 } as const
const RECOVERING_MS = 5_000
const AT_LIMIT_RATIO = 1 / 4
/**
 * How long a copy with damaged data stays in the state `recovering`. The time is long because only
 * a few reads may touch the damage. It is shorter once a statement that had failed there succeeds.
 */
const DAMAGED = { ms: 300_000, afterSuccessMs: 15_000 } as const
/** A sick copy counts as healthy again if its trial read is due for this long and none comes. */
const UNTRIED_MS = 60_000
/**
 * When to blame a statement's parameter values instead of the slow copy: other copies have taken at
 * least `timeRatio` of the slow time, in at least `answers` runs and `answersRatio` of all runs.
 */
const VARIES = { timeRatio: 0.75, answers: 3, answersRatio: 1 / 32 } as const
/**
 * Shortens the pause before trial reads at a copy where reads waited too long. The cause may be
 * only a brief lock, such as that of a schema migration.
 */
const OVERDUE_PAUSE_RATIO = 1 / 4
const STATEMENTS_MAX = 32
const IGNORED_MAX = 256

export type HealthOptions = Pick<
  RoutingOptions,
  'slowRatio' | 'slowedRatio' | 'slowMarginMs' | 'slowTrialMs' | 'slowTrialMsMax'
>

export interface Answered {
  readonly outline: string
  readonly startedMs: number
  /** The time of the read without its round trip. */
  readonly workMs: number
  /** `workMs` without the estimated wait behind this node's other statements at the copy. */
  readonly aloneMs: number
  readonly distanceMs: number
}

/**
 * The times of a statement that was slow or failed at this copy, here and at other copies. `hereMs`
 * is Infinity if the statement failed.
 */
interface Compared {
  readonly hereMs: number
  elsewhereMs: number | null
  /** Set if the statement ran slowly at this copy again while reads were avoiding the copy. */
  hasStayed?: true
  /** How often other copies have answered the statement, and how often about as slowly as here. */
  answers?: number
  slowAnswers?: number
}

/** Until when no new suspicion is raised, and the number of false suspicions in a row. */
interface Trust {
  untilMs: number
  times: number
}

export function isFarLonger(ms: number, thanMs: number, options: HealthOptions): boolean {
  return ms >= Math.max(options.slowRatio * thanMs, thanMs + options.slowMarginMs)
}

export class CopyHealth {
  readonly #options: HealthOptions
  state: 'healthy' | 'suspected' | 'sick' | 'recovering' = 'healthy'
  /** Null while the copy is healthy. */
  trouble: Trouble | null = null
  /** The multiple of the usual time that a read takes at a slow copy. */
  slowness = 1
  /** The round trip to the copy, when it last answered. */
  distanceMs = 0
  /** The end of the suspicion or the recovery, or the time of the next trial. */
  #untilMs = 0
  #trialAtMs = Infinity
  #relapses = 0
  readonly #statements = new RecentMap<string, Compared>(STATEMENTS_MAX)
  /**
   * Statements whose slow runs temporarily do not count against this copy. They are slow at other
   * copies too, or cannot move to a different copy, for example because they take locks.
   */
  readonly #ignored = new RecentMap<string, Trust & { upToMs: number }>(IGNORED_MAX)
  /**
   * The reads that this copy and other copies have answered in the current recovery period, and
   * whether a read was sent elsewhere because of this copy's queue.
   */
  #recovery = { here: 0, elsewhere: 0, hasQueued: false }
  /**
   * The current suspicion. `answers` counts the reads that other copies have answered since it
   * began. From `warmAtMs` on, the caches of those copies count as warm.
   */
  #suspicion = { sign: 'late' as Sign, sinceMs: 0, score: 0, answers: 0, warmAtMs: Infinity }
  readonly #trust: Record<Sign, Trust> = {
    late: { untilMs: -Infinity, times: 0 },
    long: { untilMs: -Infinity, times: 0 },
  }

  constructor(options: HealthOptions) {
    this.#options = options
  }

  get isSlow(): boolean {
    return this.trouble?.code === 'slow'
  }

  isAvoided(nowMs: number): boolean {
    return (this.state === 'suspected' || this.state === 'sick') && nowMs < this.#untilMs
  }

  isTrialDue(nowMs: number): boolean {
    return this.state === 'sick' && nowMs >= this.#untilMs
  }

  heeds(nowMs: number, sign: Sign): boolean {
    return this.state === 'healthy' && nowMs >= this.#trust[sign].untilMs
  }

  ignores(nowMs: number, outline: string, ms: number): boolean {
    const ignored = this.#ignored.get(outline)
    return ignored !== undefined && nowMs < ignored.untilMs && ms <= ignored.upToMs
  }

  /** Moves to the next state if the current one has expired. Call it before the other methods. */
  handleTime(nowMs: number): void {
    if (this.state === 'healthy' || nowMs < this.#untilMs) return
    if (this.state === 'suspected') this.#acquit(this.#untilMs)
    else if (this.state === 'recovering' && this.#isAtLimit) this.#recover(nowMs, RECOVERING_MS)
    else if (this.state === 'recovering' || nowMs >= this.#untilMs + UNTRIED_MS) this.#clear()
  }

  /**
   * Whether a recovering copy may look fast only because its queue sends many of its reads to other
   * copies. Such a copy is probably still at its CPU limit.
   */
  get #isAtLimit(): boolean {
    const { here, elsewhere, hasQueued } = this.#recovery
    return hasQueued && elsewhere > AT_LIMIT_RATIO * (here + elsewhere)
  }

  #recover(nowMs: number, forMs: number): void {
    this.state = 'recovering'
    this.#untilMs = nowMs + forMs
    this.#recovery = { here: 0, elsewhere: 0, hasQueued: false }
  }

  /**
   * Marks the copy as suspected. `timesMs` has the time of each slow statement at this copy, keyed
   * by its outline (its text without literal values).
   */
  suspect(nowMs: number, sign: Sign, trouble: Trouble, timesMs: Iterable<[string, number]>): void {
    for (const [outline, hereMs] of timesMs)
      this.#statements.set(outline, { hereMs, elsewhereMs: null })
    this.state = 'suspected'
    this.trouble = trouble
    this.#untilMs = nowMs + SUSPECTED_MS
    this.#suspicion = { sign, sinceMs: nowMs, score: 0, answers: 0, warmAtMs: Infinity }
  }

  /**
   * Marks the copy as sick, so that reads avoid it until its next trial read. `outline` identifies
   * the statement that was slow or failed.
   */
  blame(nowMs: number, trouble: Trouble, outline?: string): void {
    const { slowTrialMs, slowTrialMsMax } = this.#options
    const { hereMs = Infinity, elsewhereMs = null } = trouble
    if (outline !== undefined) this.#statements.set(outline, { hereMs, elsewhereMs })
    // Reads that were already running when the copy became sick must not count as further relapses.
    const isNews = this.state !== 'sick' || this.#trialAtMs <= nowMs || nowMs >= this.#untilMs
    if (isNews || this.isSlow) this.trouble = trouble
    if (!isNews) return
    this.state = 'sick'
    this.#trialAtMs = Infinity
    const firstMs = slowTrialMs * (trouble.code === 'overdue' ? OVERDUE_PAUSE_RATIO : 1)
    this.#untilMs = nowMs + Math.min(slowTrialMsMax, firstMs * 2 ** this.#relapses++)
  }

  /**
   * Call it when a read is routed to the copy. If a trial is due, this read becomes the trial, and
   * other reads keep avoiding the copy.
   */
  handlePlaced(nowMs: number): void {
    if (!this.isTrialDue(nowMs)) return
    this.#trialAtMs = nowMs
    this.#untilMs = nowMs + this.#options.slowTrialMs
  }

  /** Call it when a read is sent to a peer because statements are queueing at this copy. */
  handleQueue(): void {
    this.#recovery.hasQueued = true
  }

  /** Records a read that this copy answered. `usualMs` is its usual time at healthy copies. */
  handleAnswer(nowMs: number, read: Answered, usualMs: number): void {
    if (this.trouble === null) return
    const { outline, startedMs, workMs, aloneMs } = read
    const { code } = this.trouble
    const known = this.#statements.get(outline)
    const elsewhereMs = known?.elsewhereMs ?? usualMs
    const isQuick = !isFarLonger(workMs, elsewhereMs, this.#options)
    const isCured = known !== undefined && isQuick
    if (!isQuick) this.slowness = (this.slowness + aloneMs / elsewhereMs) / 2
    if (this.state === 'suspected') {
      if (known === undefined || startedMs <= this.#suspicion.sinceMs) return
      if (2 * workMs >= known.hereMs) known.hasStayed = true
      else if (code === 'slow') this.#vote(nowMs, -1)
    } else if (this.state === 'recovering') {
      this.#recovery.here++
      if (isCured) this.#untilMs = Math.min(this.#untilMs, nowMs + DAMAGED.afterSuccessMs)
    } else if (startedMs < this.#trialAtMs) return
    else if (isQuick || code === 'damaged') {
      const damagedMs = isCured ? DAMAGED.afterSuccessMs : DAMAGED.ms
      this.#recover(nowMs, code === 'damaged' ? damagedMs : RECOVERING_MS)
    } else this.blame(nowMs, { code: 'slow', hereMs: workMs, elsewhereMs }, outline)
  }

  /** Records a read that a different, healthy or recovering copy answered, for comparison. */
  handleAnswerElsewhere(nowMs: number, read: Answered): void {
    const known = this.#statements.get(read.outline)
    if (known !== undefined)
      known.elsewhereMs = (read.workMs + (known.elsewhereMs ?? read.workMs)) / 2
    this.#recovery.elsewhere++
    if (known !== undefined && this.isSlow && varies(known, read)) {
      this.#ignore(nowMs, read.outline, 2 * Math.max(known.hereMs, read.aloneMs))
      this.#statements.delete(read.outline)
      return this.#statements.size === 0 ? this.#clear() : undefined
    }
    if (this.state !== 'suspected') return
    // The other copy's caches may be cold. So its first answers count if they are faster than this
    // copy's, but do not clear this copy if they are slow.
    const suspicion = this.#suspicion
    const isWarm = read.startedMs >= suspicion.warmAtMs
    if (++suspicion.answers <= COLD_ANSWERS) this.#untilMs = nowMs + SUSPECTED_MS
    if (suspicion.answers === COLD_ANSWERS) suspicion.warmAtMs = nowMs
    if (known === undefined) return
    if (!this.#isBetter(read, known.hereMs)) return isWarm ? this.#vote(nowMs, -1) : undefined
    this.#vote(nowMs, 1)
    if (suspicion.score >= COMPARISONS) this.#convict(nowMs, known.hereMs, read.workMs)
  }

  #vote(nowMs: number, vote: 1 | -1): void {
    this.#suspicion.score += vote
    if (this.#suspicion.score <= -COMPARISONS) this.#acquit(nowMs)
  }

  #isBetter({ workMs, distanceMs }: Answered, hereMs: number): boolean {
    const { slowRatio, slowedRatio, slowMarginMs } = this.#options
    const ratio = this.#suspicion.sign === 'late' ? slowedRatio : slowRatio
    const gainMs = hereMs + this.distanceMs - (workMs + distanceMs)
    return hereMs >= ratio * workMs && gainMs >= slowMarginMs
  }

  #convict(nowMs: number, hereMs: number, elsewhereMs: number): void {
    const trouble = this.trouble as Trouble
    this.#trust.late.times = this.#trust.long.times = 0
    // If the copy was slow from the start, the statement's usual time was learned from this copy.
    // So measure the slowness against the other copy's time instead.
    if (this.#suspicion.sign === 'long') this.slowness = hereMs / elsewhereMs
    this.blame(nowMs, hereMs === Infinity ? trouble : { ...trouble, hereMs, elsewhereMs })
  }

  #acquit(nowMs: number): void {
    const { slowTrialMs, slowTrialMsMax } = this.#options
    const { sign, answers } = this.#suspicion
    const trust = this.#trust[sign]
    // If the first suspicion only warmed the other copy's caches, allow a new suspicion soon.
    const isRefuted = answers > COLD_ANSWERS || trust.times > 0
    const firstMs = sign === 'long' && isRefuted ? TRUSTED.ms : slowTrialMs
    const msMax = sign === 'long' ? TRUSTED.msMax : slowTrialMsMax
    trust.untilMs = nowMs + Math.min(msMax, firstMs * 2 ** trust.times++)
    for (const [outline, { hasStayed, elsewhereMs }] of this.#statements)
      if (hasStayed === true && elsewhereMs === null) this.#ignore(nowMs, outline, Infinity)
    this.#clear()
  }

  #ignore(nowMs: number, outline: string, upToMs: number): void {
    const times = (this.#ignored.get(outline)?.times ?? 0) + 1
    const untilMs = nowMs + Math.min(TRUSTED.msMax, (TRUSTED.ms / 4) * 2 ** times)
    this.#ignored.set(outline, { untilMs, times, upToMs })
  }

  #clear(): void {
    this.state = 'healthy'
    this.trouble = null
    this.#relapses = 0
    this.#trialAtMs = Infinity
    this.#statements.clear()
  }
}

/**
 * Counts a run of the statement at a different copy. Returns whether the statement is often about
 * as slow at other copies, which suggests that its parameter values are the cause.
 */
function varies(known: Compared, { aloneMs }: Answered): boolean {
  known.answers = (known.answers ?? 0) + 1
  known.slowAnswers = (known.slowAnswers ?? 0) + Number(aloneMs >= VARIES.timeRatio * known.hereMs)
  return known.slowAnswers >= Math.max(VARIES.answers, VARIES.answersRatio * known.answers)
}
