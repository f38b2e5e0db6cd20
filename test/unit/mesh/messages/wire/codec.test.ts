import { describe, expect, it } from 'vitest'
import {
  queueOf,
  type MessageFailure,
  type Outgoing,
} from '../../../../../src/mesh/messages/core/types.ts'
import {
  decodeMessagesFrame,
  encodeConfirmation,
  encodeMessage,
  encodeQuestion,
  encodeWithdrawal,
  MESSAGE_FRAME_BYTES_MAX,
  type MessagesFrame,
} from '../../../../../src/mesh/messages/wire/codec.ts'
import { Frame } from '../../../../../src/mesh/messages/wire/generated/messages.ts'

const run = 2 ** 47 + 5
const failure: MessageFailure = {
  code: 'ERR_HANDLER_FAILED',
  message: 'boom',
  nextStep: 'Look there.',
  details: { code: 'ENOSPC' },
  isHandled: true,
}

function message(given: Partial<Outgoing<null>> = {}): Outgoing<null> {
  return {
    peerId: 'b',
    kind: 'send',
    queue: queueOf('low', 'program'),
    sequence: 2 ** 40,
    type: 'jöb.run',
    form: 3,
    body: Buffer.from('0123456789'),
    answers: null,
    failure: null,
    addedMs: 0,
    untilMs: 0,
    owner: null,
    isSent: true,
    isRepeated: false,
    firstSentTo: 0,
    isConfirmed: false,
    dueTick: 0,
    chain: null,
    previous: null,
    next: null,
    ...given,
  }
}

const whole = { offset: 0, end: 10 }
const answers = { run: 7, queue: 11, sequence: 3 }
const reply = message({
  kind: 'reply',
  queue: queueOf('high', 'reply'),
  answers,
  failure,
  type: '',
})
const confirmation = {
  run: 9,
  queue: 4,
  upTo: 2 ** 33,
  failures: [{ sequence: 8, failure }],
  hasAll: false,
}
const frames: ReadonlyArray<readonly [string, Uint8Array, object]> = [
  ['message', encodeMessage(run, message(), whole), { type: 'jöb.run', bodyBytes: 10, form: 3 }],
  [
    'part of a repeated request',
    encodeMessage(run, message({ kind: 'request', isRepeated: true, firstSentTo: 6 }), {
      offset: 4,
      end: 7,
    }),
    { kind: 'request', offset: 4, bodyBytes: 10, firstSentTo: 6, body: Buffer.from('456') },
  ],
  ['reply', encodeMessage(run, reply, whole), { kind: 'reply', answers, failure }],
]

function partOf(frame: MessagesFrame | null): object {
  if (frame?.kind !== 'message') throw new Error('it is no message')
  return frame.part
}

describe('frames of messages', () => {
  it.each(frames)('carry a %s, as the generated codec reads it too', (_what, bytes, expected) => {
    const part = partOf(decodeMessagesFrame(bytes))
    expect(part).toMatchObject({ run, sequence: 2 ** 40, ...expected })
    const generated = Frame.decode(bytes)
    expect(generated.run).toBe(run)
    expect(partOf(decodeMessagesFrame(Frame.encode(generated)))).toEqual(part)
  })

  it('carry confirmations, questions and withdrawals', () => {
    const id = { queue: 4, sequence: 8 }
    expect(encodeConfirmation(run, confirmation).map(decodeMessagesFrame)).toEqual([
      { run, kind: 'confirmation', confirmation },
    ])
    expect(decodeMessagesFrame(encodeQuestion(run, { ...id, from: 5 }))).toEqual({
      run,
      kind: 'question',
      question: { run, ...id, from: 5 },
    })
    expect(decodeMessagesFrame(encodeWithdrawal(run, id))).toEqual({
      run,
      kind: 'withdrawal',
      id: { run, ...id },
    })
  })

  it('carry as many failures as there are, and confirm no message before its failure', () => {
    const failures = Array.from({ length: 100 }, (_, index) => ({
      sequence: 2 * index,
      failure: { ...failure, message: `${index} ${'é'.repeat(3_000)}` },
    }))
    const all = { run: 9, queue: 2, upTo: 250, failures, hasAll: true }
    const frames = encodeConfirmation(run, all)
    expect(Math.max(...frames.map(({ length }) => length))).toBeLessThan(MESSAGE_FRAME_BYTES_MAX)
    const read = frames.map((frame) => {
      const decoded = decodeMessagesFrame(frame)
      if (decoded?.kind !== 'confirmation') throw new Error('it is no confirmation')
      return decoded.confirmation
    })
    expect(read.flatMap((part) => part.failures)).toEqual(failures)
    expect(read.map(({ hasAll }) => hasAll)).toEqual([...read.slice(1).map(() => null), true])
    expect(read.map(({ upTo }) => upTo)).toEqual(
      read.map((part, index) => (index === read.length - 1 ? 250 : part.failures.at(-1)?.sequence)),
    )
  })

  it('skip the parts of later versions, and refuse what the protocol does not allow', () => {
    expect(decodeMessagesFrame(Frame.encode({ run }))).toEqual({ run, kind: 'unknown' })
    const refused = [
      message({ queue: 12 }),
      message({ sequence: -1 }),
      message({ type: 'x'.repeat(129) }),
      message({ kind: 'reply' }),
      message({ queue: queueOf('low', 'reply') }),
    ]
    for (const wrong of refused)
      expect(decodeMessagesFrame(encodeMessage(run, wrong, whole))).toBeNull()
    expect(decodeMessagesFrame(encodeMessage(-1, message(), whole))).toBeNull()
    expect(decodeMessagesFrame(encodeMessage(run, message(), whole).subarray(0, 30))).toBeNull()
    expect(decodeMessagesFrame(encodeWithdrawal(run, { queue: 12, sequence: 1 }))).toBeNull()
  })
})
