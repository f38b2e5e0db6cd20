/**
 * The coordinator's side of one commit across databases: prepare all branches, decide, finish. It
 * keeps nothing on disk. Whatever it leaves undone, recovery finishes (recovery.ts).
 *
 * The driver answers each `prepare`, `decide`, `settle` and `finish` exactly once, if need be with
 * a failure after a timeout. A failure never proves that the request had no effect.
 */
import { assert } from '../../../base/core/assert.ts'
import { type Outcome, outcomeOf, type Decision } from './registers.ts'

export type CommitEffect =
  | { readonly kind: 'prepare'; readonly database: string }
  /** Write the commit marker. In a DuckDB database, this commits its branch as well. */
  | { readonly kind: 'decide' }
  /** Write the abort marker unless the register has changed, and report the decision. */
  | { readonly kind: 'settle' }
  | { readonly kind: 'finish'; readonly database: string; readonly outcome: Outcome }
  /** Answer the client. The databases in `unfinished` do not show the commit yet. */
  | {
      readonly kind: 'answer'
      readonly outcome: Outcome | 'unknown'
      readonly unfinished: readonly string[]
    }
  /** Reuse the register at this version. With null, leave it to recovery. */
  | { readonly kind: 'release'; readonly version: number | null }

/** The version of the register after a commit; `refused` if the site has reported a failure. */
export type Decided = number | 'refused' | 'unanswered'

/** Longest time for which the client waits for the branches, or for a decision. */
export const ANSWER_WAIT_MS = 5_000
/** Longest time for which the coordinator repeats the commit of a branch. */
export const FINISH_MS_MAX = 3_600_000
const RETRY_MS = 250

export class Commit {
  readonly #databases: readonly string[]
  /** The PostgreSQL branches that are not finished. */
  readonly #unfinished: Set<string>
  /** The branches whose `prepare` or `finish` is under way. */
  readonly #asked = new Set<string>()
  #phase: 'preparing' | 'deciding' | 'settling' | 'finishing' = 'preparing'
  #hasFailed = false
  #isRefused = false
  #isSettling = false
  #outcome: Outcome | null = null
  #answer: Outcome | 'unknown' = 'unknown'
  #version: number | null = null
  #isAnswered = false
  #isReleased = false
  #answerAtMs: number | null = null
  #retryAtMs: number | null = null
  #giveUpAtMs = Infinity

  /** @param site the DuckDB database among `databases`, if there is one */
  constructor(databases: readonly string[], site: string) {
    this.#databases = databases
    this.#unfinished = new Set(databases.filter((database) => database !== site))
  }

  /** Whether this machine still tries to commit the branch in a database. */
  isCommitting(database: string): boolean {
    return this.#outcome === 'commit' && this.#unfinished.has(database)
  }

  get isOver(): boolean {
    const isWaiting = this.#asked.size > 0 || this.#isSettling || this.#retryAtMs !== null
    return this.#isAnswered && !isWaiting
  }

  start(): CommitEffect[] {
    for (const database of this.#databases) this.#asked.add(database)
    return this.#databases.map((database) => ({ kind: 'prepare', database }))
  }

  handlePrepared(nowMs: number, database: string, isPrepared: boolean): CommitEffect[] {
    assert(this.#phase === 'preparing', 'branches are prepared before the decision')
    this.#takeAnswer(database)
    this.#hasFailed ||= !isPrepared
    if (this.#asked.size > 0) return []
    if (!this.#hasFailed) {
      this.#phase = 'deciding'
      return [{ kind: 'decide' }]
    }
    // Nobody else writes a commit marker, so the branches need not wait for the abort marker.
    this.#answer = 'abort'
    return [...this.#finish(nowMs, 'abort'), this.#settle()]
  }

  handleDecided(nowMs: number, decided: Decided): CommitEffect[] {
    assert(this.#phase === 'deciding', 'a transaction is decided once')
    if (typeof decided === 'number') {
      this.#version = decided
      this.#answer = 'commit'
      return this.#finish(nowMs, 'commit')
    }
    this.#phase = 'settling'
    this.#isRefused = decided === 'refused'
    this.#answerAtMs = nowMs + ANSWER_WAIT_MS
    return [this.#settle()]
  }

  /** @param decision null if the commit point site did not answer */
  handleSettled(nowMs: number, decision: Decision | null): CommitEffect[] {
    assert(this.#isSettling, 'each decision has a request')
    this.#isSettling = false
    if (decision?.verdict === 'abort') this.#version = decision.version
    if (this.#phase !== 'settling') return this.#conclude()
    if (decision === null) {
      if (!this.#isAnswered) this.#retryAtMs = nowMs + RETRY_MS
      return []
    }
    const outcome = outcomeOf(decision.verdict)
    // The register also moves on after a commit that recovery has finished everywhere.
    if (decision.verdict === 'commit' || decision.verdict === 'abort')
      this.#answer = decision.verdict
    else if (this.#isRefused && outcome !== null) this.#answer = 'abort'
    return outcome === null ? this.#conclude() : this.#finish(nowMs, outcome)
  }

  handleFinished(nowMs: number, database: string, isFinished: boolean): CommitEffect[] {
    assert(this.#phase === 'finishing', 'branches are finished after the decision')
    this.#takeAnswer(database)
    if (isFinished) this.#unfinished.delete(database)
    else if (this.#outcome === 'commit') {
      // Only a sweep, which looks at all branches, may remove this commit marker.
      this.#version = null
      this.#retryAtMs ??= nowMs + RETRY_MS
    }
    return this.#conclude()
  }

  nextDeadlineMs(): number | null {
    const atMs = Math.min(this.#answerAtMs ?? Infinity, this.#retryAtMs ?? Infinity)
    return atMs === Infinity ? null : atMs
  }

  handleTimeout(nowMs: number): CommitEffect[] {
    const effects = nowMs >= (this.#answerAtMs ?? Infinity) ? this.#answerOnce() : []
    if (this.#phase === 'settling' && this.#isAnswered) effects.push(...this.#releaseOnce())
    if (nowMs < (this.#retryAtMs ?? Infinity)) return effects
    this.#retryAtMs = null
    if (this.#phase === 'settling') return this.#isAnswered ? effects : [...effects, this.#settle()]
    return nowMs >= this.#giveUpAtMs ? effects : [...effects, ...this.#askToFinish('commit')]
  }

  #takeAnswer(database: string): void {
    assert(this.#asked.has(database), 'each answer of a branch has a request')
    this.#asked.delete(database)
  }

  #settle(): CommitEffect {
    this.#isSettling = true
    return { kind: 'settle' }
  }

  #finish(nowMs: number, outcome: Outcome): CommitEffect[] {
    assert(this.#outcome === null, 'a transaction has one outcome')
    assert(outcome === 'abort' || !this.#hasFailed, 'a commit needs all branches prepared')
    this.#phase = 'finishing'
    this.#outcome = outcome
    this.#giveUpAtMs = nowMs + FINISH_MS_MAX
    if (!this.#isAnswered) this.#answerAtMs = nowMs + ANSWER_WAIT_MS
    return this.#askToFinish(outcome)
  }

  #askToFinish(outcome: Outcome): CommitEffect[] {
    const due = [...this.#unfinished].filter((database) => !this.#asked.has(database))
    for (const database of due) this.#asked.add(database)
    return due.map((database) => ({ kind: 'finish', database, outcome }))
  }

  #conclude(): CommitEffect[] {
    if (this.#asked.size > 0) return []
    const isDone = this.#outcome !== 'commit' || this.#unfinished.size === 0
    // Release first, so that the client's next transaction finds the register.
    return [...(this.#isSettling ? [] : this.#releaseOnce()), ...(isDone ? this.#answerOnce() : [])]
  }

  #answerOnce(): CommitEffect[] {
    this.#answerAtMs = null
    if (this.#isAnswered) return []
    this.#isAnswered = true
    const unfinished = [...this.#unfinished].filter((database) => this.isCommitting(database))
    return [{ kind: 'answer', outcome: this.#answer, unfinished }]
  }

  #releaseOnce(): CommitEffect[] {
    if (this.#isReleased) return []
    this.#isReleased = true
    return [{ kind: 'release', version: this.#version }]
  }
}
