/** The writer's record as one node knows it, and the one request about it that may be under way. */
import { assert } from '../../../../base/core/assert.ts'
import type { WriterRecord } from './record.ts'

const RETRY_MS = 200

export type RecordRequest =
  | { readonly kind: 'read' }
  | { readonly kind: 'change'; readonly record: WriterRecord; readonly ifVersion: number }

export type RecordAnswer =
  /** The record as it was read, or as it was changed. Without a record the version is 0. */
  | { readonly kind: 'found'; readonly record: WriterRecord | null; readonly version: number }
  | { readonly kind: 'conflict' }
  /** A change may still take effect, now or later. */
  | { readonly kind: 'unanswered' }

export class KnownRecord {
  #record: WriterRecord | null = null
  #version = -1
  #seenMs = 0
  #asked: { readonly request: RecordRequest; readonly sentMs: number } | null = null
  #readAtMs = -Infinity
  #mustRead = true
  #isInDoubt = false

  get record(): WriterRecord | null {
    return this.#record
  }

  /** When this version was first seen. It was agreed before that. */
  get seenMs(): number {
    return this.#seenMs
  }

  /** Whether no request is under way, and the last one has found the record. */
  get isSettled(): boolean {
    return this.#asked === null && !this.#mustRead
  }

  /** Whether an unanswered change may yet replace this version. */
  get isInDoubt(): boolean {
    return this.#isInDoubt
  }

  get nextReadMs(): number {
    return this.#asked === null ? this.#readAtMs : Infinity
  }

  readBy(atMs: number): void {
    this.#readAtMs = Math.min(this.#readAtMs, atMs)
  }

  readIfDue(nowMs: number): RecordRequest[] {
    if (nowMs < this.nextReadMs) return []
    this.#readAtMs = Infinity
    return this.#send(nowMs, { kind: 'read' })
  }

  change(nowMs: number, record: WriterRecord): RecordRequest[] {
    assert(this.isSettled, 'a change begins from the record as it was found last')
    return this.#send(nowMs, { kind: 'change', record, ifVersion: this.#version })
  }

  /** Returns the request if it has found the record; the record was so at `sentMs` or later. */
  handleAnswer(
    nowMs: number,
    answer: RecordAnswer,
  ): { readonly request: RecordRequest; readonly sentMs: number } | null {
    const asked = this.#asked
    assert(asked !== null, 'each answer has a request')
    this.#asked = null
    this.#mustRead = answer.kind !== 'found'
    if (answer.kind !== 'found') {
      this.#isInDoubt ||= answer.kind === 'unanswered' && asked.request.kind === 'change'
      this.#readAtMs = answer.kind === 'conflict' ? nowMs : nowMs + RETRY_MS
      return null
    }
    if (answer.version !== this.#version) {
      this.#seenMs = nowMs
      this.#isInDoubt = false
    }
    this.#record = answer.record
    this.#version = answer.version
    return asked
  }

  #send(nowMs: number, request: RecordRequest): RecordRequest[] {
    this.#asked = { request, sentMs: nowMs }
    return [request]
  }
}
