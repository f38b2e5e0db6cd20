import { describe, expect, it } from 'vitest'
import { Inbox, type Incoming } from '../../../../../src/mesh/messages/core/inbox.ts'
import {
  BODY_BYTES_MAX,
  RECEIVED_BYTES_MAX,
  REQUESTS_MAX,
  UNHANDLED_MAX,
} from '../../../../../src/mesh/messages/core/options.ts'
import { type IncomingPart, queueOf } from '../../../../../src/mesh/messages/core/types.ts'

const queue = queueOf('normal', 'program')

function part(sequence: number, given: Partial<IncomingPart> = {}): IncomingPart {
  const { body = new Uint8Array(1) } = given
  return {
    run: 1,
    queue,
    sequence,
    kind: 'send',
    type: 'job',
    form: 0,
    body,
    answers: null,
    failure: null,
    bodyBytes: body.length,
    offset: 0,
    firstSentTo: null,
    ...given,
  }
}

function take(inbox: Inbox, sequence: number, given: Partial<IncomingPart> = {}): Incoming {
  const message = inbox.handlePart('a', part(sequence, given))
  if (message === null) throw new Error(`${sequence} waits`)
  return message
}

describe('the inbox', () => {
  it('hands out the messages of a queue one after the other', () => {
    const inbox = new Inbox(9)
    const first = take(inbox, 1)
    expect(inbox.handlePart('a', part(2))).toBeNull()
    expect(inbox.next(first.incomingQueue)).toBeNull()
    expect(inbox.handlePart('c', part(1))?.peerId).toBe('c')
    expect(inbox.handlePart('a', part(2, { queue: 0 }))?.queue).toBe(0)
    inbox.finish(first, null)
    expect(inbox.next(first.incomingQueue)?.sequence).toBe(2)
  })

  it('begins requests in order, and runs them at the same time', () => {
    const inbox = new Inbox(9)
    const send = take(inbox, 1)
    const request = { kind: 'request' } as const
    expect(inbox.handlePart('a', part(2, request))).toBeNull()
    expect(inbox.handlePart('a', part(3, request))).toBeNull()
    inbox.finish(send, null)
    expect(inbox.next(send.incomingQueue)?.sequence).toBe(2)
    expect(inbox.next(send.incomingQueue)?.sequence).toBe(3)
    for (let sequence = 4; sequence < 2 + REQUESTS_MAX; sequence++) take(inbox, sequence, request)
    const last = part(2 + REQUESTS_MAX, request)
    expect(inbox.handlePart('a', last)).toBeNull()
    const [done] = inbox.running('a')
    if (done === undefined) throw new Error('requests run')
    inbox.finish(done, null)
    expect(inbox.next(send.incomingQueue)?.sequence).toBe(last.sequence)
  })

  it('drops and counts repetitions, and confirms them again', () => {
    const inbox = new Inbox(9)
    inbox.finish(take(inbox, 5), null)
    inbox.takeConfirmations()
    for (const sequence of [5, 3]) expect(inbox.handlePart('a', part(sequence))).toBeNull()
    expect(inbox.counters).toMatchObject({ handled: 1, duplicates: 2 })
    expect(inbox.takeConfirmations()).toMatchObject([{ confirmation: { run: 1, queue, upTo: 5 } }])
    expect(inbox.takeConfirmations()).toEqual([])
  })

  it('takes the messages of a restarted sender, which numbers them anew', () => {
    const inbox = new Inbox(9)
    inbox.finish(take(inbox, 5), null)
    expect(take(inbox, 1, { run: 2 }).run).toBe(2)
  })

  it('joins confirmations, and keeps failures until the sender asks for later ones', () => {
    const inbox = new Inbox(9)
    const failure = { code: 'ERR_HANDLER_FAILED', message: 'boom', isHandled: true } as const
    inbox.finish(take(inbox, 1), null)
    inbox.finish(take(inbox, 2), failure)
    inbox.finish(take(inbox, 3), null)
    const failures = [{ sequence: 2, failure }]
    expect(inbox.takeConfirmations()).toEqual([
      { peerId: 'a', confirmation: { run: 1, queue, upTo: 3, failures, hasAll: null } },
    ])
    const ask = (from: number, sequence: number) =>
      inbox.answer('a', { run: 1, queue, sequence, from }).confirmation
    expect(ask(1, 3)).toMatchObject({ failures, hasAll: true })
    expect(ask(3, 4)).toMatchObject({ failures: [], hasAll: false })
  })

  it('puts the parts of a large message together', () => {
    const inbox = new Inbox(9)
    const bodyBytes = 5
    const piece = (offset: number, ...bytes: number[]) =>
      inbox.handlePart('a', part(1, { offset, bodyBytes, body: Uint8Array.from(bytes) }))
    expect(piece(0, 1, 2)).toBeNull()
    // The transport broke, and the sender starts again.
    expect(piece(0, 1, 2)).toBeNull()
    expect(piece(2, 3, 4)).toBeNull()
    expect(piece(4, 5)?.body).toEqual(Uint8Array.from([1, 2, 3, 4, 5]))
    expect(() => inbox.handlePart('a', part(2, { offset: 2, bodyBytes }))).toThrow('is missing')
    expect(() => inbox.handlePart('a', part(2, { bodyBytes: BODY_BYTES_MAX + 1 }))).toThrow(
      'the maximum is 1048576',
    )
  })

  it('refuses a repeated request that an earlier process may have handled', () => {
    const inbox = new Inbox(9)
    const request = (firstSentTo: number | null) => ({ kind: 'request', firstSentTo }) as const
    expect(take(inbox, 1, request(9)).refusal).toBeNull()
    expect(take(inbox, 2, request(null)).refusal).toBeNull()
    expect(take(inbox, 3, request(8)).refusal).toMatchObject({ isHandled: true })
    expect(take(inbox, 4, { firstSentTo: 8 }).refusal).toBeNull()
  })

  it('refuses messages when too many wait for handlers, and throws if the sender continues', () => {
    const inbox = new Inbox(9)
    const body = new Uint8Array(BODY_BYTES_MAX)
    const first = take(inbox, 1)
    const fitting = RECEIVED_BYTES_MAX / BODY_BYTES_MAX
    for (let i = 0; i <= fitting; i++) inbox.handlePart('a', part(2 + i, { body }))
    expect(inbox.waitingBytes).toBe(RECEIVED_BYTES_MAX)
    expect(inbox.counters.overload).toBe(1)
    inbox.finish(first, null)
    let last = first
    for (
      let next = inbox.next(first.incomingQueue);
      next !== null;
      next = inbox.next(first.incomingQueue)
    ) {
      inbox.finish(next, null)
      last = next
    }
    expect(last.refusal?.code).toBe('ERR_OVERLOADED')
    expect(inbox.waitingBytes).toBe(0)
    take(inbox, 1_000)
    expect(() => {
      for (let i = 0; i <= 2 * UNHANDLED_MAX; i++) inbox.handlePart('a', part(2_000 + i))
    }).toThrow('messages wait in a queue')
  })

  it('drops a withdrawn message that waits, and names one that runs', () => {
    const inbox = new Inbox(9)
    const first = take(inbox, 1)
    inbox.handlePart('a', part(2))
    inbox.handlePart('a', part(3))
    const id = (sequence: number) => ({ run: 1, queue, sequence })
    expect(inbox.withdraw('a', id(2))).toBeNull()
    expect(inbox.withdraw('a', id(1))).toBe(first)
    inbox.finish(first, null)
    expect(inbox.next(first.incomingQueue)?.sequence).toBe(3)
    expect(inbox.counters.withdrawn).toBe(1)
  })
})
