/**
 * Finds out whether a copy is young enough for a read that limits its staleness. The authority is
 * the node of that copy. Load reports only tell the router where to try.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Copy } from './copy.ts'
import { isTooStale } from './core/staleness.ts'
import type { SilentReplicas } from './silent-replicas.ts'

const COPIES_MAX = 1_024

export interface CopyAgesDeps {
  readonly copyAt: (peerId: string) => Copy | null
  readonly silence: Pick<SilentReplicas, 'unlessSilent'>
  readonly clock: Pick<Clock, 'nowMs'>
}

interface Answers {
  /** The copy has all that was committed before this time. */
  currentAtMs: number
  asking: Promise<void> | null
}

export class CopyAges {
  readonly #deps: CopyAgesDeps
  readonly #answers = new RecentMap<string, Answers>(COPIES_MAX)

  constructor(deps: CopyAgesDeps) {
    this.#deps = deps
  }

  /** Returns the copy's age if it is known to be within the limit; otherwise undefined. */
  knownWithin(peerId: string, limitMs: number): number | undefined {
    const copy = this.#deps.copyAt(peerId)
    if (copy === null) return undefined
    if (copy.isPrimary) return 0
    const { lagMs, stalenessMs } = copy
    // A follower hears from its source only so often, and cannot be measured in between.
    if (copy.engineKind !== 'postgres')
      return isTooStale({ role: 'replica', lagMs, stalenessMs }, limitMs) ? undefined : (lagMs ?? 0)
    const ageMs = stalenessMs ?? this.#deps.clock.nowMs() - this.#of(peerId).currentAtMs
    return ageMs <= limitMs ? ageMs : undefined
  }

  /** The same after a question, for a read that has arrived at that time. Never rejects. */
  async findWithin(
    peerId: string,
    limitMs: number,
    arrivedMs = this.#deps.clock.nowMs(),
  ): Promise<number | undefined> {
    if (this.#deps.copyAt(peerId)?.engineKind !== 'postgres') return undefined
    const answers = this.#of(peerId)
    const isYoung = (): boolean => arrivedMs - answers.currentAtMs <= limitMs
    // A question that is under way may be too early for this read, or be for a wider limit.
    if (answers.asking !== null) await answers.asking
    if (!isYoung()) await (answers.asking ??= this.#ask(peerId, limitMs, answers))
    return isYoung() ? Math.max(0, arrivedMs - answers.currentAtMs) : undefined
  }

  forget(): void {
    this.#answers.clear()
  }

  async #ask(peerId: string, limitMs: number, answers: Answers): Promise<void> {
    const { copyAt, silence, clock } = this.#deps
    const askedMs = clock.nowMs()
    const ageMs = await silence.unlessSilent(
      peerId,
      async () => (await copyAt(peerId)?.measureStaleness(limitMs)) ?? null,
    )
    answers.currentAtMs = Math.max(answers.currentAtMs, askedMs - (ageMs ?? Infinity))
    answers.asking = null
  }

  #of(peerId: string): Answers {
    let answers = this.#answers.get(peerId)
    if (answers === undefined)
      this.#answers.set(peerId, (answers = { currentAtMs: -Infinity, asking: null }))
    return answers
  }
}
