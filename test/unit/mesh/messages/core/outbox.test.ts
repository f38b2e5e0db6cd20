import { describe, expect, it } from 'vitest'
import {
  PART_BYTES_MAX,
  QUEUED_MAX,
  SEND_LIFE_MS,
  UNHANDLED_MAX,
} from '../../../../../src/mesh/messages/core/options.ts'
import {
  type Draft,
  Outbox,
  type OutboxEffect,
} from '../../../../../src/mesh/messages/core/outbox.ts'
import { type Confirmation, queueOf } from '../../../../../src/mesh/messages/core/types.ts'
import type { Priority } from '../../../../../src/base/core/priority.ts'

const normal = queueOf('normal', 'program')

function draft(owner: string, given: Partial<Draft<string>> = {}): Draft<string> {
  return {
    peerId: 'b',
    kind: 'send',
    queue: normal,
    type: 'job',
    form: 0,
    body: new Uint8Array(1),
    answers: null,
    failure: null,
    lifeMs: SEND_LIFE_MS,
    owner,
    ...given,
  }
}

const of = (priority: Priority, bytes = 1) => ({
  queue: queueOf(priority, 'program'),
  body: new Uint8Array(bytes),
})

/** Sends everything that may be sent, and returns the owners and parts of these messages. */
function sendAll(outbox: Outbox<string>): string[] {
  const sent: string[] = []
  for (let part = outbox.next('b'); part !== null; part = outbox.next('b'))
    sent.push(part.message.owner)
  return sent
}

const confirmation = (upTo: number, given: Partial<Confirmation> = {}): Confirmation => ({
  run: 1,
  queue: normal,
  upTo,
  failures: [],
  hasAll: null,
  ...given,
})

function told(effects: ReadonlyArray<OutboxEffect<string>>): string[] {
  return effects.map((effect) =>
    effect.kind === 'settled' ? `${effect.message.owner} ${effect.outcome.kind}` : effect.kind,
  )
}

describe('the outbox', () => {
  it('tries an unreachable peer three times, 2 s apart, and then gives up', () => {
    const outbox = new Outbox<string>()
    outbox.add(0, draft('first'))
    const log: string[] = []
    for (let ms = 0; ms <= 7_000; ms += 10)
      for (const what of told(outbox.handleTimeout(ms))) log.push(`${ms} ${what}`)
    expect(log).toEqual(['2000 connect', '4000 connect', '6000 first expired'])
    expect(outbox.size).toBe(0)
  })

  it('asks for the state of the queue when a confirmation is late, and repeats what is missing', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    const first = outbox.add(0, draft('first'))
    expect(sendAll(outbox)).toEqual(['first'])
    expect(outbox.handleTimeout(2_000)).toEqual([
      { kind: 'ask', peerId: 'b', queue: normal, sequence: first?.sequence, from: first?.sequence },
    ])
    expect(sendAll(outbox)).toEqual([])
    outbox.handleConfirmation('b', confirmation(0, { hasAll: true }))
    expect(sendAll(outbox)).toEqual([])
    outbox.handleConfirmation('b', confirmation(0, { hasAll: false }))
    expect(sendAll(outbox)).toEqual(['first'])
    expect(told(outbox.handleConfirmation('b', confirmation(1)))).toEqual(['first handled'])
    expect(outbox.handleTimeout(60_000)).toEqual([])
  })

  it('settles every message up to the confirmed one, and names the failed ones', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    for (const owner of ['a', 'b', 'c', 'd']) outbox.add(0, draft(owner))
    sendAll(outbox)
    const failure = { code: 'ERR_NO_HANDLER', message: 'no handler', isHandled: false } as const
    const effects = outbox.handleConfirmation(
      'b',
      confirmation(3, { failures: [{ sequence: 2, failure }] }),
    )
    expect(told(effects)).toEqual(['a handled', 'b failed', 'c handled'])
    expect(outbox.size).toBe(1)
  })

  it('repeats unconfirmed messages in order once the transport is open again', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    for (const owner of ['a', 'b', 'c']) outbox.add(0, draft(owner))
    sendAll(outbox)
    outbox.handleConfirmation('b', confirmation(1))
    outbox.handleBroken('b')
    outbox.add(0, draft('d'))
    outbox.handleOpened('b')
    const repeated: unknown[] = []
    for (let part = outbox.next('b'); part !== null; part = outbox.next('b'))
      repeated.push([part.message.owner, part.message.isRepeated])
    expect(repeated).toEqual([
      ['b', true],
      ['c', true],
      ['d', false],
    ])
    expect(outbox.counters).toMatchObject({ sent: 4, repeated: 2 })
  })

  it('sends messages of higher priorities between the parts of a large one', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    outbox.add(0, draft('large', of('low', 4 * PART_BYTES_MAX)))
    expect(outbox.next('b')?.message.owner).toBe('large')
    outbox.add(0, draft('normal', of('normal')))
    outbox.add(0, draft('urgent', of('critical')))
    expect(sendAll(outbox)).toEqual(['urgent', 'normal', 'large', 'large', 'large'])
  })

  it('lets the lowest priority send one part in 16 while higher ones have much to send', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    for (let i = 0; i < 100; i++) outbox.add(0, draft('urgent', of('critical')))
    outbox.add(0, draft('patient', of('low')))
    expect(sendAll(outbox).indexOf('patient')).toBe(15)
  })

  it('bounds what waits for a peer, and what the peer has not handled', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    for (let i = 0; i < QUEUED_MAX; i++) expect(outbox.add(0, draft('m'))).not.toBeNull()
    expect(outbox.add(0, draft('m'))).toBeNull()
    expect(outbox.add(0, draft('m', { peerId: 'c' }))).not.toBeNull()
    expect(sendAll(outbox)).toHaveLength(UNHANDLED_MAX)
    outbox.handleConfirmation('b', confirmation(10))
    expect(sendAll(outbox)).toHaveLength(10)
    const bytes = new Outbox<string>()
    const mebibyte = { body: new Uint8Array(1 << 20) }
    for (let i = 0; i < 16; i++) expect(bytes.add(0, draft('m', mebibyte))).not.toBeNull()
    expect(bytes.add(0, draft('m', mebibyte))).toBeNull()
  })

  it('loses the requests that an ended process had begun, and keeps the others', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    outbox.handleRun('b', 7)
    const request = { kind: 'request', lifeMs: 60_000 } as const
    for (const owner of ['begun', 'under way']) outbox.add(0, draft(owner, request))
    sendAll(outbox)
    outbox.handleConfirmation('b', confirmation(1))
    outbox.handleBroken('b')
    expect(told(outbox.handleOpened('b'))).toEqual(['ask'])
    expect(told(outbox.handleRun('b', 7))).toEqual([])
    expect(told(outbox.handleRun('b', 8))).toEqual(['begun lost'])
    expect(outbox.next('b')?.message).toMatchObject({ owner: 'under way', firstSentTo: 7 })
    expect(told(outbox.handleGone('b'))).toEqual(['under way lost'])
  })

  it('settles a request with its first reply, and ignores later ones', () => {
    const outbox = new Outbox<string>()
    const request = outbox.add(0, draft('r', { kind: 'request', lifeMs: 500 }))
    const id = { run: 1, queue: normal, sequence: request?.sequence ?? 0 }
    const reply = { type: '', form: 1, body: new Uint8Array(3), answers: id, failure: null }
    expect(outbox.handleReply('c', id, reply)).toBeNull()
    expect(outbox.handleReply('b', id, reply)).toMatchObject({
      outcome: { kind: 'handled', reply },
    })
    expect(outbox.handleReply('b', id, reply)).toBeNull()
    expect(outbox.size).toBe(0)
  })

  it('notifies the peer when the caller has stopped waiting for a message', () => {
    const outbox = new Outbox<string>()
    outbox.handleOpened('b')
    const sent = outbox.add(0, draft('sent', { kind: 'request', lifeMs: 500 }))
    sendAll(outbox)
    const waiting = outbox.add(0, draft('waiting'))
    if (sent === null || waiting === null) throw new Error('both were accepted')
    expect(outbox.cancel(waiting)).toEqual([])
    expect(sendAll(outbox)).toEqual([])
    expect(told(outbox.handleTimeout(500))).toEqual(['sent expired', 'withdraw'])
    expect(outbox.cancel(sent)).toEqual([])
  })

  it('numbers messages on after it has forgotten a peer', () => {
    const outbox = new Outbox<string>()
    outbox.add(0, draft('a'))
    expect(told(outbox.forget('b', { kind: 'lost' }))).toEqual(['a lost'])
    expect(outbox.add(0, draft('b'))?.sequence).toBe(2)
    expect(told(outbox.stop())).toEqual(['b stopped'])
  })
})
