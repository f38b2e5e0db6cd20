/**
 * Keeps a follower at the newest state of its source. It asks for the next state, has it built,
 * and asks again. One step runs at a time, and the driver reports its end.
 *
 * The source holds a question until it has something new, or for `HOLD_MS`. So an idle follower
 * learns each second that it is still fresh, and a busy one skips the states that it is too slow
 * for.
 */
import { assert } from '../../../base/core/assert.ts'
import type { Relation } from './lineage.ts'
import type { StateVersion } from './state.ts'

export const HOLD_MS = 900
/**
 * The source pays for each state, so they follow no faster unless a read waits. A DuckDB file that
 * is being read skips this rest, except while its source commits back to back.
 */
export const PACE_MS = 200
/** A copy counts as being read for this long after a query. */
const READ_WITHIN_MS = 2_000
/** A source commits back to back if it has this many states in a row so soon after the question. */
const BACK_TO_BACK = { states: 2, withinMs: 20 } as const
/** A follower that may miss writes this old gets reads only when no better copy can take them. */
export const ORPHANED_AFTER_MS = 5_000
const ANSWER_LATE_MS = 500
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 2_000

export interface StateSummary {
  readonly stamp: StateVersion
  readonly digest: string
  readonly isEmpty: boolean
}

export interface SourceAnswer extends StateSummary {
  readonly relation: Relation
  /** Whether any file that the follower holds is still there, changed or not. */
  readonly sharesFiles: boolean
  /** The state has all that was committed until this long after the question arrived. */
  readonly freshMs: number
  /** `freshMs` counts from this much later. Negative if the state was requested ahead. */
  readonly queuedMs?: number | undefined
}

/** Why a follower keeps its state until an operator decides. */
export type Refusal = Exclude<Relation, 'follows'> | 'emptied'

export type FollowerEffect =
  /** Ends with `handleAnswer` or `handleFailed`. */
  | { readonly kind: 'ask'; readonly held: StateVersion | null; readonly holdMs: number }
  /** Builds and serves the answered state. Ends with `handleBuilt` or `handleFailed`. */
  | { readonly kind: 'build'; readonly mayAppend: boolean }

type Step =
  | { readonly kind: 'opening' }
  | { readonly kind: 'resting'; readonly untilMs: number }
  | { readonly kind: 'asking'; readonly sinceMs: number }
  | {
      readonly kind: 'building'
      readonly state: StateSummary
      readonly sinceMs: number
      readonly freshAtMs: number
    }

export class FollowerMachine {
  /** The last state that was served. It binds the follower to its database, even when damaged. */
  #held: StateSummary | null
  #isWhole = false
  #step: Step = { kind: 'opening' }
  /** The held state has all that was committed until then. */
  #freshAtMs: number | null = null
  /** A state from an earlier run may be a month old, so it starts as orphaned. */
  #isOrphaned = true
  #orphanedAtMs: number
  #refusal: Refusal | null = null
  #failures = 0
  #promptStates = 0
  #readAtMs = -Infinity
  #isUrged = false
  #isReset = false
  /** The epoch of the last takeover, and whether the held state has commits that it has lost. */
  #takeover = { epoch: 0, isAhead: false }

  /** The driver verifies the files of `held`, and ends with `handleOpened` or `handleFailed`. */
  constructor(nowMs: number, held: StateSummary | null) {
    this.#held = held
    this.#orphanedAtMs = nowMs
  }

  /** The state that may be served. */
  get served(): StateVersion | null {
    return this.#isWhole ? (this.#held?.stamp ?? null) : null
  }

  get refusal(): Refusal | null {
    return this.#refusal
  }

  /** Whether the served state may have commits that its source lacks. */
  get isAstray(): boolean {
    const { epoch, isAhead } = this.#takeover
    return this.#refusal !== null || (isAhead && (this.#held?.stamp.epoch ?? epoch) < epoch)
  }

  get isOrphaned(): boolean {
    return this.#isOrphaned || this.isAstray
  }

  /** The source has confirmed a served state since the start, and since the last reset. */
  get isConfirmed(): boolean {
    return this.#isWhole && this.#freshAtMs !== null && !this.#isReset
  }

  get isBuilding(): boolean {
    return this.#step.kind === 'building'
  }

  /** The served state misses nothing that was committed longer ago than this; null if unknown. */
  stalenessMs(nowMs: number): number | null {
    return this.#freshAtMs === null ? null : Math.max(0, nowMs - this.#freshAtMs)
  }

  /** 0 while the source holds the question, since it answers as soon as it has something new. */
  lagMs(nowMs: number): number | null {
    const stalenessMs = this.stalenessMs(nowMs)
    const isHeld = this.#step.kind === 'asking' && this.#failures === 0 && this.#refusal === null
    return isHeld && stalenessMs !== null && stalenessMs < HOLD_MS + ANSWER_LATE_MS
      ? 0
      : stalenessMs
  }

  /** Whether each commit is wanted at once: the copy is a DuckDB file that is being read. */
  isWanted(nowMs: number): boolean {
    return (this.#held?.stamp.mark ?? null) !== null && nowMs - this.#readAtMs < READ_WITHIN_MS
  }

  nextDeadlineMs(): number | null {
    const askAtMs = this.#step.kind === 'resting' ? this.#step.untilMs : Infinity
    const atMs = Math.min(askAtMs, this.#isOrphaned ? Infinity : this.#orphanedAtMs)
    return atMs === Infinity ? null : atMs
  }

  /** The driver has built a state before it opens, from the file of a source that steps down. */
  handleSeeded(nowMs: number, state: StateSummary): void {
    assert(this.#step.kind === 'opening', 'a follower is seeded before it starts')
    this.#held = state
    this.#isWhole = true
    this.#orphanedAtMs = nowMs + ORPHANED_AFTER_MS
  }

  /** The driver has read the record of the last run only now. It ends with `handleOpened`. */
  handleHeld(held: StateSummary | null): void {
    assert(!this.#isWhole, 'a served state is replaced only by a built one')
    this.#held = held
  }

  handleOpened(nowMs: number, isWhole: boolean): FollowerEffect | null {
    this.#isWhole = isWhole
    return this.#rest(nowMs)
  }

  handleTimeout(nowMs: number): FollowerEffect | null {
    this.#isOrphaned = nowMs >= this.#orphanedAtMs
    if (this.#step.kind !== 'resting' || nowMs < this.#step.untilMs) return null
    this.#step = { kind: 'asking', sinceMs: nowMs }
    this.#isUrged = false
    const isSettled = this.#isWhole && this.#freshAtMs !== null && this.#failures === 0
    const held = this.#isReset ? null : (this.#held?.stamp ?? null)
    return { kind: 'ask', held, holdMs: isSettled ? HOLD_MS : 0 }
  }

  handleAnswer(nowMs: number, answer: SourceAnswer): FollowerEffect | null {
    if (this.#step.kind !== 'asking') return null
    const freshAtMs = Math.min(nowMs, this.#step.sinceMs + (answer.queuedMs ?? 0) + answer.freshMs)
    const { stamp, digest, isEmpty } = answer
    this.#refusal = this.#judge(answer)
    if (this.#refusal !== null) return this.#rest(nowMs + (this.#isUrged ? 0 : RETRY_MS_MAX))
    if (stamp.run === this.served?.run && stamp.sequence === this.served.sequence) {
      this.#confirm(nowMs, freshAtMs)
      return this.#rest(nowMs)
    }
    this.#step = { kind: 'building', state: { stamp, digest, isEmpty }, sinceMs: nowMs, freshAtMs }
    this.#promptStates = answer.freshMs < BACK_TO_BACK.withinMs ? this.#promptStates + 1 : 0
    const isPlain = this.#isWhole && this.#failures === 0 && !this.#isReset
    return { kind: 'build', mayAppend: isPlain && answer.relation === 'follows' }
  }

  /** @param isWhole false if damage was found since the state was switched to */
  handleBuilt(nowMs: number, isWhole: boolean): FollowerEffect | null {
    if (this.#step.kind !== 'building') return null
    const { state, sinceMs, freshAtMs } = this.#step
    assert(this.#refusal === null, 'a refused state is not built')
    assert(freshAtMs <= nowMs, 'no state is fresher than the present')
    this.#held = state
    this.#isWhole = isWhole
    this.#confirm(nowMs, freshAtMs)
    const isPaced = !this.isWanted(nowMs) || this.#promptStates >= BACK_TO_BACK.states
    if (isPaced) this.#promptStates = 0
    return this.#rest(isPaced && !this.#isUrged ? sinceMs + PACE_MS : nowMs)
  }

  handleFailed(nowMs: number): FollowerEffect | null {
    return this.#rest(nowMs + Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** this.#failures++))
  }

  handleRead(nowMs: number): void {
    this.#readAtMs = nowMs
  }

  /** A read waits for a newer state. */
  urge(nowMs: number): void {
    if (this.#failures === 0 && this.#refusal === null) this.#hurry(nowMs)
  }

  /** The mesh uses another source, so earlier failures are no reason to wait. */
  handleNewSource(nowMs: number): void {
    this.#hurry(nowMs)
  }

  /** The served files are not what they should be. */
  handleDamage(nowMs: number): void {
    this.#isWhole = false
    this.#hurry(nowMs)
  }

  /** An operator accepts whatever the source has now. */
  reset(nowMs: number): void {
    this.#isReset = true
    this.#refusal = null
    this.#hurry(nowMs)
  }

  /**
   * After a takeover, the history of this epoch replaces that of earlier ones. A later epoch does
   * not count, since its takeover may have left more behind.
   */
  yieldTo(nowMs: number, epoch: number, isAhead: boolean): void {
    this.#takeover = { epoch, isAhead }
    this.#hurry(nowMs)
  }

  #judge({ relation, stamp, digest, isEmpty, sharesFiles }: SourceAnswer): Refusal | null {
    const held = this.#held
    if (held === null || this.#isReset) return null
    const { epoch } = this.#takeover
    const isLater = stamp.identity === held.stamp.identity && stamp.epoch > held.stamp.epoch
    // A damaged copy has nothing to keep aside, and only the new primary can mend it.
    if (isLater && (stamp.epoch === epoch || !this.#isWhole)) return null
    // The same files under another stamp overwrite nothing.
    if (digest === held.digest && relation !== 'older-epoch') return null
    if (relation !== 'follows') return relation
    if (stamp.identity !== held.stamp.identity) return 'other-database'
    if (stamp.sequence < held.stamp.sequence) return 'rewound'
    // New files in the place of an unmounted disk do not make up for those that are gone.
    const isEmptied = isEmpty || (this.#refusal === 'emptied' && !sharesFiles)
    return isEmptied && !held.isEmpty ? 'emptied' : null
  }

  #confirm(nowMs: number, freshAtMs: number): void {
    this.#freshAtMs = freshAtMs
    this.#orphanedAtMs = freshAtMs + ORPHANED_AFTER_MS
    this.#isOrphaned = nowMs >= this.#orphanedAtMs
    this.#failures = 0
    this.#isReset = false
  }

  #hurry(nowMs: number): void {
    this.#isUrged = true
    if (this.#step.kind === 'resting') this.#rest(nowMs)
  }

  #rest(untilMs: number): null {
    this.#step = { kind: 'resting', untilMs }
    return null
  }
}
