/** Sends random bytes as messages: the node must refuse them or end the stream. */
import { expect, it } from 'vitest'
import { Inbox, MessageProtocolError } from '../../../src/mesh/messages/core/inbox.ts'
import { Outbox } from '../../../src/mesh/messages/core/outbox.ts'
import type { Outgoing } from '../../../src/mesh/messages/core/types.ts'
import {
  decodeMessagesFrame,
  encodeConfirmation,
  encodeMessage,
  encodeQuestion,
} from '../../../src/mesh/messages/wire/codec.ts'
import { fuzz, mutate } from './mutate.ts'

const outbox = new Outbox<null>()
const draft = { peerId: 'b', queue: 8, type: 'job', form: 1, answers: null, failure: null }
const body = new Uint8Array(100).fill(7)
const sent = Array.from({ length: 4 }, (_, i) =>
  outbox.add(0, { ...draft, kind: i % 2 ? 'send' : 'request', body, lifeMs: 9_000, owner: null }),
).filter((message): message is Outgoing<null> => message !== null)
const failure = { code: 'ERR_SQL', message: 'no', isHandled: false } as const
const genuine = [
  ...sent.map((message) => encodeMessage(5, message, { offset: 0, end: 100 })),
  ...sent.map((message) => encodeMessage(5, message, { offset: 0, end: 60 })),
  ...sent.map((message) => encodeMessage(5, message, { offset: 60, end: 100 })),
  encodeQuestion(5, { queue: 8, sequence: 3, from: 1 }),
  ...encodeConfirmation(5, {
    run: 5,
    queue: 8,
    upTo: 2,
    failures: [{ sequence: 1, failure }],
    hasAll: true,
  }),
]

it('garbled frames of messages throw nothing but MessageProtocolError', () => {
  const inbox = new Inbox(5)
  let accepted = 0
  fuzz(
    (random) => mutate(random, genuine),
    (bytes) => {
      const frame = decodeMessagesFrame(bytes)
      if (frame === null) return
      accepted++
      try {
        if (frame.kind === 'message') inbox.handlePart('a', frame.part)
        if (frame.kind === 'question') inbox.answer('a', frame.question)
        if (frame.kind === 'withdrawal') inbox.withdraw('a', frame.id)
        if (frame.kind === 'confirmation') outbox.handleConfirmation('b', frame.confirmation)
      } catch (error) {
        if (!(error instanceof MessageProtocolError)) throw error
      }
    },
  )
  expect(accepted).toBeGreaterThan(0)
  expect(inbox.waitingBytes).toBeLessThan(1 << 20)
})
