/**
 * Holds back the start of a replica's answer. If the replica refuses the statement, or is lost,
 * neither the client nor the relay has seen anything of it, and another server can answer.
 */
import { faultOfSqlState } from '../../engines/copy-faults.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { BackendMessage } from '../../postgres-protocol/wire/message-types.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { NO_BYTES } from '../client-batches.ts'
import { isFatal, readReport } from './report.ts'

/** SQLSTATEs with which a standby cancels a statement that conflicts with its recovery. */
export const CONFLICT_CODES: ReadonlySet<string | undefined> = new Set(['40001', '40P01'])
/** A write; an unlogged table or SERIALIZABLE; a function that needs a primary. */
const REFUSAL_CODES: ReadonlySet<string | undefined> = new Set(['25006', '0A000', '55000'])

/** Whether the primary may run what a standby has refused with this error. */
export function isReplicaRefusal({ C, R }: ReportFields): boolean {
  // A prepared statement whose columns have changed fails on every server.
  if (R === 'RevalidateCachedQuery') return false
  // A setting may name a role or another object that has not reached the standby yet.
  return REFUSAL_CODES.has(C) || CONFLICT_CODES.has(C) || R === 'call_string_check_hook'
}

/** Returns the errors in the answer to the first batches, and how many of those have ended. */
export function readAnswer(
  bytes: Buffer,
  batchesMax: number,
): { errors: ReportFields[]; batches: number } {
  const answer = { errors: [] as ReportFields[], batches: 0 }
  for (let at = 0; at + MESSAGE_HEAD_BYTES <= bytes.length && answer.batches < batchesMax;) {
    const end = messageEnd(bytes, at)
    if (end > bytes.length) break
    // The relay reports a malformed message.
    if (end < at + MESSAGE_HEAD_BYTES) return { ...answer, batches: Infinity }
    if (bytes[at] === BackendMessage.ready) answer.batches++
    if (bytes[at] === BackendMessage.error) answer.errors.push(readReport(bytes, at))
    at = end
  }
  return answer
}

export class ReplicaAnswer {
  /** Whole messages, and the start of the next. */
  #held: Buffer[] = []
  #rest: Buffer = NO_BYTES
  #lastType = 0
  #batches = 0
  heldBytes = 0
  /** The statements that have ended in the answer so far. */
  completed = 0
  /** Whether a portal of the last answer has rows left. */
  wasSuspended = false

  /** Whether the last message that `push` has seen describes the result of a statement. */
  get isDescription(): boolean {
    return (
      this.#lastType === BackendMessage.rowDescription || this.#lastType === BackendMessage.noData
    )
  }

  /**
   * Returns the bytes to pass on, or the replica's refusal or fault. The answer is whole after so
   * many `batches`; 0 means that the client may wait for any message.
   */
  push(chunk: Buffer, batches: number): Buffer | ReportFields {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    if (this.heldBytes === 0) this.wasSuspended = false
    this.#rest = bytes
    this.heldBytes += chunk.length
    let at = 0
    while (at + MESSAGE_HEAD_BYTES <= bytes.length) {
      const end = messageEnd(bytes, at)
      // The relay reports a malformed message.
      if (end < at + MESSAGE_HEAD_BYTES) return this.take()
      if (end > bytes.length) break
      this.#lastType = bytes[at] as number
      if (this.#lastType === BackendMessage.ready) this.#batches++
      else if (this.#lastType === BackendMessage.commandComplete) this.completed++
      else if (this.#lastType === BackendMessage.portalSuspended) this.wasSuspended = true
      else if (this.#lastType === BackendMessage.error) {
        const report = readReport(bytes, at)
        if (isReplicaRefusal(report) || faultOfSqlState(report['C'], report['F'])) return report
        if (isFatal(report)) {
          this.clear()
          return bytes.subarray(at, end)
        }
      }
      at = end
    }
    if (at === bytes.length && this.#batches >= batches) return this.take()
    const copy = bytes === chunk ? Buffer.from(chunk) : bytes
    if (at > 0) this.#held.push(copy.subarray(0, at))
    this.#rest = copy.subarray(at)
    return NO_BYTES
  }

  /** Returns all that is held. After a refusal, call it before the last chunk becomes invalid. */
  take(): Buffer {
    const all = this.#held.length === 0 ? this.#rest : Buffer.concat([...this.#held, this.#rest])
    this.clear()
    return all
  }

  clear(): void {
    if (this.#held.length > 0) this.#held = []
    this.#rest = NO_BYTES
    this.heldBytes = this.#batches = this.completed = 0
  }
}
