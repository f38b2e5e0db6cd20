/**
 * Reads a primary's file again, slowly, after it has changed. A state hashes only the blocks that
 * the engine has written, so damage to any other would stay unnoticed until somebody reads it.
 */
import type { Clock } from '../../../base/time/clock.ts'
import type { BlockPlace, FileEntry } from '../core/state.ts'
import { hashOf } from '../hashes.ts'
import type { Source } from './source.ts'

/** 4 MiB a second. */
const STEP = { blocks: 16, pauseMs: 1_000 } as const

export class Scrubber {
  readonly #source: Source
  readonly #clock: Clock
  readonly #signal: AbortSignal
  /** The file when the last pass began. */
  #passed: FileEntry | undefined
  /** A pass runs backwards, and ends at the headers, which each state reads. */
  #nextIndex = 0
  #nextStepMs = -Infinity

  constructor({ source, clock, signal }: { source: Source; clock: Clock; signal: AbortSignal }) {
    this.#signal = signal
    this.#source = source
    this.#clock = clock
  }

  /** Reads the next blocks if that is due. Damage shows in the `fault` of the source. */
  async step(): Promise<void> {
    const { state } = this.#source
    if (state === null || this.#clock.nowMs() < this.#nextStepMs) return
    const file = state.description.root
    const entry = state.files.get(file)
    if (entry === undefined || (this.#nextIndex <= 0 && entry === this.#passed)) return
    if (this.#nextIndex <= 0) {
      this.#passed = entry
      // Each state of a changed file reads its last block.
      this.#nextIndex = entry.hashes.length - 2
    }
    this.#nextStepMs = Infinity
    const suspects: BlockPlace[] = []
    for (let count = 0; count < STEP.blocks && this.#nextIndex > 0; count++) {
      const place = { file, index: this.#nextIndex-- }
      const hash = entry.hashes[place.index]
      if (hash === undefined) continue
      // The check below meets the same error, and records it.
      const bytes = await this.#source.readBlock(place, hash).catch(() => null)
      if (bytes === null || hashOf(bytes) !== hash) suspects.push(place)
    }
    // A new state tells damage from the engine's own writes.
    if (suspects.length > 0 && !this.#signal.aborted) await this.#source.check(suspects)
    this.#nextStepMs = this.#clock.nowMs() + STEP.pauseMs
  }
}
