import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { HANDLER_GRACE_MS } from '../../../../src/mesh/messages/handlers.ts'
import { settle, turn, until, VirtualClock } from '../../../support/clock.ts'
import { MemoryNetwork } from '../../../support/memory-network.ts'
import { receiver, startMessageNode } from '../../../support/message-node.ts'

async function pair() {
  const clock = new VirtualClock()
  const network = new MemoryNetwork()
  const a = await startMessageNode(network, clock, 'a')
  const b = await startMessageNode(network, clock, 'b')
  return { clock, network, a, b }
}

describe('messages between two nodes', () => {
  it.each([[undefined], ['text'], [{ json: [1, null] }], [0], [Buffer.from([1, 2])]])(
    'carry %j there and back',
    async (body) => {
      const { a, b } = await pair()
      b.handle('echo', (message) => message.body)
      expect(await a.service.request(receiver('b'), 'echo', body)).toEqual(body)
    },
  )

  it('are confirmed only after the handler has returned', async () => {
    const { a, b } = await pair()
    const work = Promise.withResolvers<void>()
    const seen: unknown[] = []
    b.handle('job', async ({ from, priority, type }) => {
      seen.push({ from, priority, type })
      await work.promise
    })
    let isConfirmed = false
    const sending = a.service
      .send(receiver('b'), 'job', 1, { priority: 'high' })
      .then(() => (isConfirmed = true))
    await until('the handler runs', () => seen.length > 0)
    await settle()
    expect(isConfirmed).toBe(false)
    work.resolve()
    await sending
    expect(seen).toEqual([{ from: { peerId: 'a', name: 'A' }, priority: 'high', type: 'job' }])
  })

  it('report to the sender that the handler failed, or that there is none', async () => {
    const { clock, a, b } = await pair()
    await clock.pass(HANDLER_GRACE_MS)
    b.handle('job', () => Promise.reject(Object.assign(new Error('boom'), { code: 'ENOSPC' })))
    const failed = {
      code: 'ERR_HANDLER_FAILED',
      message: 'the handler of job at B failed: boom',
      details: { code: 'ENOSPC', type: 'job', node: 'B', handled: 'maybe' },
    }
    await expect(a.service.send(receiver('b'), 'job')).rejects.toMatchObject(failed)
    await expect(a.service.request(receiver('b'), 'job')).rejects.toMatchObject(failed)
    await expect(a.service.send(receiver('b'), 'other')).rejects.toMatchObject({
      code: 'ERR_NO_HANDLER',
      details: { handled: 'no' },
    })
  })

  it('report to the sender each failure, however long their texts are together', async () => {
    const { a, b } = await pair()
    b.handle('job', ({ body }) => {
      if (typeof body === 'number' && body % 10 > 0) throw new Error(`${body} ${'é'.repeat(5_000)}`)
    })
    const outcomes = await Promise.all(
      Array.from({ length: 500 }, (_, index) =>
        a.service.send(receiver('b'), 'job', index).then(
          () => 'handled',
          ({ code, message }: MeshError) => `${code} ${/failed: (\d+)/.exec(message)?.[1] ?? ''}`,
        ),
      ),
    )
    expect(outcomes).toEqual(
      outcomes.map((_, index) => (index % 10 > 0 ? `ERR_HANDLER_FAILED ${index}` : 'handled')),
    )
  })

  it('report to the sender of a request that its reply was dropped', async () => {
    const { a, b } = await pair()
    const large = new Uint8Array(1 << 20)
    b.handle('large', () => large)
    const outcomes = await Promise.all(
      Array.from({ length: 20 }, () =>
        a.service.request(receiver('b'), 'large').then(
          () => 'answered',
          ({ code, details }: MeshError) => `${code} ${String(details['handled'])}`,
        ),
      ),
    )
    expect(new Set(outcomes)).toEqual(new Set(['answered', 'ERR_MESSAGE_UNCONFIRMED maybe']))
  })

  it('wait for promises of every kind', async () => {
    const { a, b } = await pair()
    const own = {
      then: (resolve: (value: string) => void) => void queueMicrotask(() => resolve('done')),
    }
    b.handle('job', () => own)
    expect(await a.service.request(receiver('b'), 'job')).toBe('done')
  })

  it('refuse what only programs without types can give', async () => {
    const { a } = await pair()
    const timeoutMs = '5' as unknown as number
    await expect(
      a.service.request(receiver('b'), 'job', null, { timeoutMs }),
    ).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID', message: expect.stringContaining('"5"') })
    await expect(
      a.service.send(receiver('b'), undefined as unknown as string),
    ).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID' })
  })

  it('wait for the handler while a node starts', async () => {
    const { clock, a, b } = await pair()
    const sending = a.service.send(receiver('b'), 'job')
    const refused = a.service.request(receiver('b'), 'none')
    const expected = expect(refused).rejects.toMatchObject({ code: 'ERR_NO_HANDLER' })
    await settle()
    b.handle('job', () => undefined)
    await sending
    await clock.pass(HANDLER_GRACE_MS)
    await expected
  })

  it('keep their order when a stream breaks, and are handled once', async () => {
    const { clock, network, a, b } = await pair()
    const seen: unknown[] = []
    b.handle('job', async ({ body }) => {
      seen.push(body)
      await turn()
    })
    const sending = Array.from({ length: 200 }, (_, i) => a.service.send(receiver('b'), 'job', i))
    await until('some have arrived', () => seen.length > 20)
    network.cut('b')
    await clock.pass(4_100)
    await Promise.all(sending)
    expect(seen).toEqual(Array.from({ length: 200 }, (_, i) => i))
  })

  it('reach a node that restarts in time, and fail when it stays away', async () => {
    const { clock, network, a } = await pair()
    network.remove('b')
    const sending = a.service.send(receiver('b'), 'job', 'kept')
    await clock.pass(1_000)
    const b = await startMessageNode(network, clock, 'b')
    const seen: unknown[] = []
    b.handle('job', ({ body }) => void seen.push(body))
    await clock.pass(1_100)
    await sending
    expect(seen).toEqual(['kept'])
    network.remove('b')
    await settle()
    const early = a.service.send(receiver('b'), 'job', 'early')
    await clock.pass(1_000)
    const again = await startMessageNode(network, clock, 'b')
    again.handle('job', ({ body }) => void seen.push(body))
    a.driver.handleSeen('b')
    await early
    expect(seen).toEqual(['kept', 'early'])
    network.remove('b')
    const failing = expect(a.service.send(receiver('b'), 'job')).rejects.toMatchObject({
      code: 'ERR_PEER_UNREACHABLE',
      message: 'B could not be reached in 3 tries: the message job was not sent',
      details: { handled: 'no' },
    })
    await clock.pass(6_100)
    await failing
  })

  it('do not repeat a request for another process', async () => {
    const { clock, network, a, b } = await pair()
    let calls = 0
    const handler = () => {
      calls++
      return new Promise(() => undefined)
    }
    b.handle('job', handler)
    const asking = expect(
      a.service.request(receiver('b'), 'job', undefined, { timeoutMs: 60_000 }),
    ).rejects.toMatchObject({ code: 'ERR_MESSAGE_UNCONFIRMED', details: { handled: 'maybe' } })
    await until('it is asked', () => calls === 1)
    await settle()
    network.remove('b')
    const restarted = await startMessageNode(network, clock, 'b')
    restarted.handle('job', handler)
    await clock.pass(4_000)
    await asking
    expect(calls).toBe(1)
  })

  it('reach a slow handler once, however long the sender waited', async () => {
    const { clock, a, b } = await pair()
    const signals: AbortSignal[] = []
    b.handle('job', ({ signal }) => {
      signals.push(signal)
      return new Promise(() => undefined)
    })
    const failing = expect(a.service.send(receiver('b'), 'job')).rejects.toMatchObject({
      code: 'ERR_MESSAGE_UNCONFIRMED',
      message: 'B has not confirmed the message job in 3 tries',
      details: { handled: 'maybe' },
    })
    await clock.pass(6_100)
    await failing
    await settle()
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
  })

  it('are cancelled by the sender, up to the signal of the handler', async () => {
    const { a, b } = await pair()
    const signals: AbortSignal[] = []
    b.handle('job', ({ signal }) => {
      signals.push(signal)
      return new Promise(() => undefined)
    })
    const aborter = new AbortController()
    const asking = a.service.request(receiver('b'), 'job', 1, { signal: aborter.signal })
    const expected = expect(asking).rejects.toMatchObject({ code: 'ERR_MESSAGE_CANCELLED' })
    await until('it runs', () => signals.length === 1)
    aborter.abort()
    await expected
    await until('the handler knows', () => signals[0]?.aborted === true)
    await expect(
      a.service.send(receiver('b'), 'job', 1, { signal: aborter.signal }),
    ).rejects.toMatchObject({ details: { handled: 'no' } })
  })

  it('report on each member of a broadcast, this node included', async () => {
    const { clock, a, b } = await pair()
    await clock.pass(HANDLER_GRACE_MS)
    b.handle('news', () => undefined)
    expect(await a.service.broadcast([receiver('a'), receiver('b')], 'news')).toMatchObject([
      { name: 'A', error: { code: 'ERR_NO_HANDLER' } },
      { name: 'B', error: null },
    ])
  })

  it('are refused by the permissions of the receiver, but not its own', async () => {
    const { clock, network, a } = await pair()
    const refusal = new MeshError('ERR_FORBIDDEN', 'B accepts no messages from A', {
      nextStep: 'Ask for it.',
      details: { rule: 'peers.messages is none' },
    })
    const b = await startMessageNode(network, clock, 'b', (_peerId, type) =>
      type === 'job' ? refusal : null,
    )
    for (const type of ['job', 'news']) b.handle(type, () => type)
    await expect(a.service.request(receiver('b'), 'job')).rejects.toMatchObject({
      code: 'ERR_FORBIDDEN',
      nextStep: 'Ask for it.',
      details: { rule: 'peers.messages is none', handled: 'no' },
    })
    expect(await a.service.request(receiver('b'), 'news')).toBe('news')
    expect(await b.service.request(receiver('b'), 'job')).toBe('job')
  })

  it('are refused before too many wait, and when their type or body is not allowed', async () => {
    const { network, a } = await pair()
    network.remove('b')
    const sending = Array.from({ length: 16_384 }, () => a.service.send(receiver('b'), 'job'))
    const stopped = Promise.allSettled(sending)
    await expect(a.service.send(receiver('b'), 'job')).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
    })
    a.driver.stop()
    expect(new Set((await stopped).map((result) => result.status))).toEqual(new Set(['rejected']))
    await expect(a.service.send(receiver('b'), 'reedbase.x')).rejects.toThrow('is not free')
    await expect(a.service.send(receiver('b'), 'a b')).rejects.toThrow(
      '"a b" is not a type of messages',
    )
    await expect(a.service.send(receiver('b'), 'job', 1n)).rejects.toThrow('BigInt')
    await expect(a.service.send(receiver('b'), 'job', 'x'.repeat(1_048_577))).rejects.toMatchObject(
      {
        code: 'ERR_MESSAGE_TOO_LARGE',
      },
    )
    expect(() => a.handle('reedbase.x', () => undefined)).toThrow('is not free')
    a.handle('job', () => undefined)
    expect(() => a.handle('job', () => undefined)).toThrow('already have a handler at A')
  })

  it('stay with their sender while the receiver shuts down', async () => {
    const { clock, network, a, b } = await pair()
    b.handle('job', () => undefined)
    await a.service.send(receiver('b'), 'job')
    b.handlers.drain()
    const sending = a.service.send(receiver('b'), 'job', 'later')
    await expect(a.service.request(receiver('b'), 'job')).rejects.toMatchObject({
      code: 'ERR_DRAINING',
    })
    network.remove('b')
    const restarted = await startMessageNode(network, clock, 'b')
    const seen: unknown[] = []
    restarted.handle('job', ({ body }) => void seen.push(body))
    await clock.pass(2_100)
    await sending
    expect(seen).toEqual(['later'])
  })
})
