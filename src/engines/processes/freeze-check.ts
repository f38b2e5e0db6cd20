/** Tells a frozen process from a busy one, while a ping to it has no answer. */
import type { CpuUse } from '../../base/time/clock.ts'

/** Without `/proc` a busy process looks like a frozen one, so it gets this many checks. */
const BLIND_CHECKS = 12

/** It counts checks and not time, because the node may have been held up itself. */
export class FreezeCheck {
  isFrozen = false
  #checks = 0
  /** The CPU time at the last check; null if a thread could run then. */
  #restingAtMs: number | null = null

  handleAnswer(): void {
    this.isFrozen = false
    this.#checks = 0
    this.#restingAtMs = null
  }

  /** A process is frozen if no thread could run at two checks in a row, or ran between them. */
  handleSilence(use: CpuUse): void {
    this.#checks++
    if (use.state === 'unknown') {
      this.isFrozen ||= this.#checks >= BLIND_CHECKS * Math.max(1, use.loadPerCpu)
      return
    }
    const restingAtMs = use.state === 'runnable' ? null : use.usedMs
    this.isFrozen = restingAtMs !== null && restingAtMs === this.#restingAtMs
    this.#restingAtMs = restingAtMs
  }
}
