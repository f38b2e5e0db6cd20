/** The only modules inside src and test/unit that the tests of released versions import. */
import {
  decodeKeysAnswer,
  decodeKeysQuestion,
  encodeKeysAnswer,
  encodeKeysQuestion,
} from '../../src/mesh/membership/keys/wire/keys.ts'
import { createRecordVerifier } from '../../src/mesh/membership/wire/signatures.ts'
import {
  decodeSyncAnswer,
  decodeSyncRequest,
  encodeSyncAnswer,
  encodeSyncRequest,
} from '../../src/mesh/membership/wire/sync.ts'

export { FakeProcess } from '../unit/cli/fake-context.ts'
export { encodeKeysAnswer, encodeKeysQuestion, encodeSyncAnswer, encodeSyncRequest }

type Decoded<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly reason: string }

export interface ReadMessage {
  readonly value: unknown
  /** The value as today's encoder writes it. */
  readonly bytes: Uint8Array
}

function reader<Value>(
  decode: (bytes: Uint8Array) => Decoded<Value>,
  encode: (value: Value) => Uint8Array,
): (bytes: Uint8Array) => ReadMessage {
  return (bytes) => {
    const decoded = decode(bytes)
    if (!decoded.ok) throw new Error(`the message is refused: ${decoded.reason}`)
    return { value: decoded.value, bytes: encode(decoded.value) }
  }
}

const verifier = createRecordVerifier()

/**
 * Readers of the messages between nodes that test/unit/wire/recorded-messages.test.ts leaves out.
 */
export const MESSAGE_READERS = {
  'keys question': reader(decodeKeysQuestion, encodeKeysQuestion),
  'keys answer': reader(decodeKeysAnswer, encodeKeysAnswer),
  'sync request': reader((bytes) => decodeSyncRequest(bytes, verifier), encodeSyncRequest),
  'sync answer': reader((bytes) => decodeSyncAnswer(bytes, verifier), encodeSyncAnswer),
}

export type MessageKind = keyof typeof MESSAGE_READERS
