/** Results of the membership decoders, which never throw on what a peer sent. */
import { errorMessage } from '../../../base/errors.ts'

export type Decoded<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly reason: string }

/** Result for a message with updates or records that others signed; invalid ones are left out. */
export type DecodedFromOthers<Value> =
  | {
      readonly ok: true
      readonly value: Value
      /** Entries left out because their signature, or the record under it, is invalid. */
      readonly unverified: number
      /** Entries left out because this version does not know their kind. */
      readonly unknown: number
    }
  | { readonly ok: false; readonly reason: string }

/** The wire format of a request between peers (peer-requests.ts). */
export interface RequestProtocol<Question, Answer> {
  readonly id: string
  readonly timeoutMs?: number
  /** Bounds an answer, and a question unless `questionBytesMax` does. */
  readonly bytesMax: number
  readonly questionBytesMax?: number
  readonly question: Codec<Question>
  readonly answer: Codec<Answer>
}

interface Codec<Message> {
  readonly encode: (message: Message) => Uint8Array
  readonly decode: (bytes: Uint8Array) => Decoded<Message>
}

export function refuse(reason: string): { readonly ok: false; readonly reason: string } {
  return { ok: false, reason }
}

/** Runs a generated decoder or a crypto function, which throw on malformed bytes. */
export function contain<Value>(decode: () => Value): Decoded<Value> {
  try {
    return { ok: true, value: decode() }
  } catch (error) {
    return refuse(errorMessage(error))
  }
}

/**
 * Whether a value is valid as an incarnation, a sequence or milliseconds: a whole number from 0 to
 * 2^53 − 1. A larger varint has already lost digits.
 */
export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/** @throws RangeError for a number that the wire cannot carry */
export function count(value: number): number {
  if (!isCount(value)) throw new RangeError(`${value} is not a whole number from 0 to 2^53 - 1`)
  return value
}
