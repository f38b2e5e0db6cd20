/**
 * Holds back the start of a replica's answer. If the replica refuses the statement, or is lost,
 * neither the client nor the relay has seen anything of it, and another server can answer.
 */
import {
  MESSAGE_HEAD_BYTES,
  messageEnd,
} from '../../../../engines/postgres/wire/message-splitter.ts'
import { BackendMessage } from '../../../../engines/postgres/wire/message-types.ts'
import type { ReportFields } from '../../wire/server-messages.ts'
import { NO_BYTES } from '../client-batches.ts'
import { isFatal, readReport } from './report.ts'

const HELD_BYTES_MAX = 64 << 10

/** SQLSTATEs with which a standby cancels a statement that conflicts with its recovery. */
export const CONFLICT_CODES: ReadonlySet<string | undefined> = new Set(['40001', '40P01'])
/** A write; an unlogged table or SERIALIZABLE; a function that needs a primary. */
const REFUSAL_CODES: ReadonlySet<string | undefined> = new Set(['25006', '0A000', '55000'])

/** Whether the primary may run what a standby has refused with this error. */
export function isReplicaRefusal({ C, R }: ReportFields): boolean {
  // A setting may name a role or another object that has not reached the standby yet.
  return REFUSAL_CODES.has(C) || CONFLICT_CODES.has(C) || R === 'call_string_check_hook'
}

export class ReplicaAnswer {
  #held: Buffer = NO_BYTES
  #lastType = 0

  /** Whether the last message that `push` has seen describes the result of a statement. */
  get isDescription(): boolean {
    return (
      this.#lastType === BackendMessage.rowDescription || this.#lastType === BackendMessage.noData
    )
  }

  /**
   * Returns the bytes to pass on, or the replica's refusal. `isAwaited` means that the client has
   * not ended its batch, and may wait for any message.
   */
  push(chunk: Buffer, isAwaited: boolean): Buffer | ReportFields {
    const bytes = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk])
    this.clear()
    let at = 0
    while (at + MESSAGE_HEAD_BYTES <= bytes.length) {
      const end = messageEnd(bytes, at)
      // The relay reports a malformed message.
      if (end < at + MESSAGE_HEAD_BYTES) return bytes
      if (end > bytes.length) break
      this.#lastType = bytes[at] as number
      if (this.#lastType === BackendMessage.error) {
        const report = readReport(bytes, at)
        if (isReplicaRefusal(report)) {
          this.#held = bytes
          return report
        }
        if (isFatal(report)) return bytes.subarray(at, end)
      }
      at = end
    }
    const isComplete = at === bytes.length && (isAwaited || this.#lastType === BackendMessage.ready)
    if (isComplete || bytes.length > HELD_BYTES_MAX) return bytes
    this.#held = Buffer.from(bytes)
    return NO_BYTES
  }

  /** Returns the answer with the refusal, right after `push` has reported it. */
  take(): Buffer {
    const held = this.#held
    this.clear()
    return held
  }

  clear(): void {
    this.#held = NO_BYTES
    this.#lastType = 0
  }
}
