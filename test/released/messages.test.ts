/**
 * Reads messages that nodes of the last release sent, and sends them as those nodes expect them.
 */
import { describe, expect, it } from 'vitest'
import { plain } from '../support/wire-samples.ts'
import { type Codec, CODECS, type MessageKind } from './internals.ts'
import { recordedJson, LAST_RELEASE } from './recordings.ts'

interface Recording {
  readonly kind: MessageKind
  readonly bytes: string
  readonly meaning: unknown
}

describe(`messages of ${LAST_RELEASE}`, () => {
  it.each(recordedJson<readonly Recording[]>('messages.json'))(
    '$kind $bytes is read and sent as it was',
    ({ kind, bytes, meaning }) => {
      const codec: Codec<unknown> = CODECS[kind]
      const recorded = new Uint8Array(Buffer.from(bytes, 'hex'))
      const value = codec.decode(recorded)
      expect({ meaning: plain(value) }).toMatchObject({ meaning })
      const hex = (message: Uint8Array): string =>
        Buffer.from(codec.inflate?.(message) ?? message).toString('hex')
      expect(hex(codec.encode(value))).toBe(hex(recorded))
    },
  )
})
