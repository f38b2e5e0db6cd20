/**
 * Frames of `/reedbase/local-messages/1.0`, which a client program uses to send and handle messages
 * through the local node. A frame has the length of its head in four bytes (big-endian), the head
 * as JSON, and the body of a message.
 */
import { Buffer } from 'node:buffer'
import { BODY_BYTES_MAX } from '../core/options.ts'
import type { Priority } from '../../../base/core/priority.ts'
import type { MeshError } from '../../../base/errors.ts'
import type { MessageBody } from './bodies.ts'

export const LOCAL_MESSAGES_PROTOCOL = '/reedbase/local-messages/1.0'
export const LOCAL_FRAME_BYTES_MAX = BODY_BYTES_MAX + (1 << 20)

export type WireError = Pick<MeshError, 'code' | 'message' | 'nextStep' | 'details'>

/**
 * Head of a frame from the program. `id` numbers its calls; in an answer, it repeats the
 * delivery's.
 */
export type ProgramHead = { readonly id: number } & (
  | {
      readonly call: 'send' | 'request' | 'broadcast'
      readonly to: string
      readonly type: string
      readonly form: number
      readonly priority?: Priority
      readonly timeoutMs?: number
    }
  | { readonly call: 'handle' | 'release'; readonly type: string }
  /** Stops waiting for an earlier call. */
  | { readonly call: 'cancel' }
  | { readonly call: 'answer'; readonly form: number; readonly error?: HandlerError }
)

export interface HandlerError {
  readonly message: string
  readonly code?: string
}

/**
 * Head of a frame from the node. `id` numbers its deliveries; in a result, it repeats the call's.
 */
export type NodeHead = { readonly id: number } & (
  | { readonly result: 'done'; readonly form: number }
  | {
      readonly result: 'members'
      readonly members: ReadonlyArray<{
        readonly peerId: string
        readonly name: string
        readonly error: WireError | null
      }>
    }
  | { readonly result: 'failed'; readonly error: WireError }
  | {
      readonly result: 'delivery'
      readonly type: string
      readonly form: number
      readonly priority: Priority
      readonly from: { readonly peerId: string; readonly name: string }
      readonly isRequest?: boolean
    }
  /** The sender of a delivery has stopped waiting. */
  | { readonly result: 'withdrawn' }
)

const lengthBytes = 4
const noBytes = new Uint8Array(0)

export function encodeLocalFrame(
  head: ProgramHead | NodeHead,
  body: MessageBody['body'] = noBytes,
): Uint8Array {
  const json = Buffer.from(JSON.stringify(head))
  const frame = Buffer.allocUnsafe(lengthBytes + json.length + body.length)
  frame.writeUInt32BE(json.length)
  frame.set(json, lengthBytes)
  frame.set(body, lengthBytes + json.length)
  return frame
}

/** @throws Error for bytes that are not a valid frame */
export function decodeLocalFrame<Head extends ProgramHead | NodeHead>(
  bytes: Uint8Array,
): { readonly head: Head; readonly body: Uint8Array } {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const bodyAt = lengthBytes + frame.readUInt32BE()
  const head: unknown = JSON.parse(frame.toString('utf8', lengthBytes, bodyAt))
  if (typeof head !== 'object' || head === null || !('id' in head) || typeof head.id !== 'number')
    throw new Error('the head of a frame has no id')
  return { head: head as Head, body: frame.subarray(bodyAt) }
}
