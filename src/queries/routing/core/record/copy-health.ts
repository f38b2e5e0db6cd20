/**
 * The health of one copy, as the reads of this node's clients have found it. A copy is sick only
 * once another copy has done better with the same statement. So a statement that is slow or fails
 * everywhere blames no copy.
 *
 *     healthy ── a sign (suspicion.ts) ──▶ suspected ── better elsewhere ──▶ sick ◀─┐
 *        ▲  │                                  │                             ▲ │    │ trouble
 *        │  └── a read left, and was answered ─┼─────────────────────────────┘ │    │ again
 *        ├───── no better elsewhere ───────────┘            a trial succeeds   ▼    │
 *        └───── no trouble for a while ─────────────────────────────────── recovering
 *
 * Reads avoid a suspected copy for a moment, and a sick one until a trial is due. The pause before
 * a trial doubles with each relapse, and the time until the next suspicion with each false one.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Trouble } from '../../../../databases/copies/core/trouble.ts'
import type { RoutingOptions } from '../options.ts'
import { COLD_ANSWERS } from './paces.ts'
import type { Sign } from './suspicion.ts'

/** So many more comparisons for than against end a suspicion, or the other way round. */
const COMPARISONS = 2
const SUSPECTED_MS = 3_000
/** After a false suspicion, long reads are no sign for this time. */
const TRUSTED = { ms: 30_000, msMax: 600_000 } as const
const RECOVERING_MS = 5_000
const AT_LIMIT_RATIO = 1 / 4
/** Damage may show in few reads. It is remembered longer, unless a failed statement succeeds. */
const DAMAGED = { ms: 300_000, afterSuccessMs: 15_000 } as const
/** A sick copy that gets no trial for this long is given a new chance. */
const UNTRIED_MS = 60_000
/** A statement is slow for some of its parameters if other copies are this often about as slow. */
const VARIES = { timeRatio: 0.75, answers: 3, answersRatio: 1 / 32 } as const
/** The lock of a migration makes reads overdue too, so their first trials come sooner. */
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
  /** That time without the queue of this node's reads. */
  readonly aloneMs: number
  readonly distanceMs: number
}

/** A statement that had trouble at the copy. Its time there is Infinity if it failed. */
interface Compared {
  readonly hereMs: number
  elsewhereMs: number | null
  /** Whether it has been slow at the copy again, although reads avoided that. */
  hasStayed?: true
  /** The answers of other copies, and those among them that were about as slow. */
  answers?: number
  slowAnswers?: number
}

/** A time without suspicion, and the number of false ones in a row. */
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
  /** The statements whose times are no sign for now. Some cannot move, such as those that lock. */
  readonly #ignored = new RecentMap<string, Trust & { upToMs: number }>(IGNORED_MAX)
  /** The answers of this copy and of others in the present period of its recovery. */
  #recovery = { here: 0, elsewhere: 0, hasQueued: false }
  /** `answers` counts those of other copies, and `warmAtMs` is when their cold ones had come. */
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

  /** Ends a state whose time is over. Call it before the other methods. */
  handleTime(nowMs: number): void {
    if (this.state === 'healthy' || nowMs < this.#untilMs) return
    if (this.state === 'suspected') this.#acquit(this.#untilMs)
    else if (this.state === 'recovering' && this.#isAtLimit) this.#recover(nowMs, RECOVERING_MS)
    else if (this.state === 'recovering' || nowMs >= this.#untilMs + UNTRIED_MS) this.#clear()
  }

  /** A copy at its CPU limit is quick for as long as a good part of its reads leaves its queue. */
  get #isAtLimit(): boolean {
    const { here, elsewhere, hasQueued } = this.#recovery
    return hasQueued && elsewhere > AT_LIMIT_RATIO * (here + elsewhere)
  }

  #recover(nowMs: number, forMs: number): void {
    this.state = 'recovering'
    this.#untilMs = nowMs + forMs
    this.#recovery = { here: 0, elsewhere: 0, hasQueued: false }
  }

  /** `timesMs` has the statements in question by their outlines. */
  suspect(nowMs: number, sign: Sign, trouble: Trouble, timesMs: Iterable<[string, number]>): void {
    for (const [outline, hereMs] of timesMs)
      this.#statements.set(outline, { hereMs, elsewhereMs: null })
    this.state = 'suspected'
    this.trouble = trouble
    this.#untilMs = nowMs + SUSPECTED_MS
    this.#suspicion = { sign, sinceMs: nowMs, score: 0, answers: 0, warmAtMs: Infinity }
  }

  /** Reads avoid the copy until its next trial. `outline` is the statement that has shown why. */
  blame(nowMs: number, trouble: Trouble, outline?: string): void {
    const { slowTrialMs, slowTrialMsMax } = this.#options
    const { hereMs = Infinity, elsewhereMs = null } = trouble
    if (outline !== undefined) this.#statements.set(outline, { hereMs, elsewhereMs })
    // The other reads that were at the copy bring no news.
    const isNews = this.state !== 'sick' || this.#trialAtMs <= nowMs || nowMs >= this.#untilMs
    if (isNews || this.isSlow) this.trouble = trouble
    if (!isNews) return
    this.state = 'sick'
    this.#trialAtMs = Infinity
    const firstMs = slowTrialMs * (trouble.code === 'overdue' ? OVERDUE_PAUSE_RATIO : 1)
    this.#untilMs = nowMs + Math.min(slowTrialMsMax, firstMs * 2 ** this.#relapses++)
  }

  /**
   * A read was placed at the copy. If a trial is due, this is the one, and the others stay away.
   */
  handlePlaced(nowMs: number): void {
    if (!this.isTrialDue(nowMs)) return
    this.#trialAtMs = nowMs
    this.#untilMs = nowMs + this.#options.slowTrialMs
  }

  /** A read has left the copy's queue. */
  handleQueue(): void {
    this.#recovery.hasQueued = true
  }

  /** The copy itself has answered. `usualMs` is the statement's time at healthy copies. */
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

  /** A healthy copy has answered. */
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
    // The other copy may be cold, so its first answers can confirm a suspicion but not refute it.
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
    // The usual time of a statement that was long from the start is that of this very copy.
    if (this.#suspicion.sign === 'long') this.slowness = hereMs / elsewhereMs
    this.blame(nowMs, hereMs === Infinity ? trouble : { ...trouble, hereMs, elsewhereMs })
  }

  #acquit(nowMs: number): void {
    const { slowTrialMs, slowTrialMsMax } = this.#options
    const { sign, answers } = this.#suspicion
    const trust = this.#trust[sign]
    // A first comparison that has only warmed the other copy is soon repeated.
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

/** Counts an answer of another copy. Returns whether the statement is often as slow there. */
function varies(known: Compared, { aloneMs }: Answered): boolean {
  known.answers = (known.answers ?? 0) + 1
  known.slowAnswers = (known.slowAnswers ?? 0) + Number(aloneMs >= VARIES.timeRatio * known.hereMs)
  return known.slowAnswers >= Math.max(VARIES.answers, VARIES.answersRatio * known.answers)
}
