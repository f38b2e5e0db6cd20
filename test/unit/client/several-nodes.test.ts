import { describe, expect, it } from 'vitest'
import { SeveralNodes } from '../../../src/client/several-nodes.ts'
import { MeshError, notStarted, type ErrorCode } from '../../../src/base/errors.ts'
import type { QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { settle, VirtualClock } from '../../support/clock.ts'
import { batchesOf, readAll, request, respond } from '../../support/query-plane.ts'

const lost = (started: 'no' | 'unknown'): MeshError =>
  new MeshError('ERR_NO_NODE', 'the connection broke', { details: { started }, cause: 'reset' })

/** Nodes that answer by rules that a test may change. */
function setUp(names = ['a', 'b', 'c']) {
  const clock = new VirtualClock()
  const log: string[] = []
  const rules = new Map<string, (asked: QueryRequest) => Promise<QueryResponse>>()
  const isDown = new Set<string>()
  const isHung = new Set<string>()
  const forever = new Promise<never>(() => undefined)
  const answer = (): Promise<QueryResponse> => Promise.resolve(respond(batchesOf(1, 1)))
  const open = (): Promise<SeveralNodes> =>
    SeveralNodes.open(
      {
        nodes: names,
        clock,
        open: (name) => {
          log.push(`${name}?`)
          if (isDown.has(name)) return Promise.reject(notStarted('ERR_NO_NODE', `${name} is down`))
          return Promise.resolve({
            ping: () => (isHung.has(name) ? forever : Promise.resolve()),
            close: () => {
              log.push(`${name} closed`)
              return Promise.resolve()
            },
            send: (asked) => {
              log.push(`${name} ${asked.sql}`)
              return (rules.get(name) ?? answer)(asked)
            },
          })
        },
      },
      undefined,
    )
  const taken = (): string[] => log.splice(0)
  return { clock, open, rules, isDown, isHung, forever, answer, taken }
}

const read = request({ sql: 'SELECT 1' })
/** What a node says of a write within a read-only transaction. */
const refuseWrites =
  (answer: () => Promise<QueryResponse>, code: ErrorCode = 'ERR_READ_ONLY') =>
  (asked: QueryRequest): Promise<QueryResponse> =>
    asked.transaction?.step === 'statement'
      ? Promise.reject(notStarted(code, 'it writes'))
      : answer()

describe('a client of several nodes', () => {
  it('uses the first that answers, and returns to a preferred one later', async () => {
    const { clock, open, isDown, taken } = setUp()
    isDown.add('a')
    const nodes = await open()
    await readAll(await nodes.send(read, undefined))
    expect(taken()).toEqual(['a?', 'b?', 'b SELECT 1'])
    await clock.pass(10_000)
    expect(taken()).toEqual(['a?'])
    isDown.delete('a')
    await clock.pass(10_000)
    await readAll(await nodes.send(read, undefined))
    expect(taken()).toEqual(['a?', 'b closed', 'a SELECT 1'])
    await nodes.close()
  })

  it('sends a read without a row again, in a transaction that cannot write', async () => {
    const { open, rules, taken } = setUp()
    const nodes = await open()
    rules.set('a', () => Promise.reject(lost('unknown')))
    expect(await readAll(await nodes.send(read, undefined))).toHaveLength(1)
    expect(taken()).toEqual([
      'a?',
      'a SELECT 1',
      'a closed',
      'b?',
      'b BEGIN READ ONLY',
      'b SELECT 1',
    ])
  })

  it('sends a write again only when it has not started', async () => {
    const { open, rules, answer, taken } = setUp()
    const nodes = await open()
    const write = request({ sql: 'INSERT' })
    rules.set('a', () => Promise.reject(lost('no')))
    await readAll(await nodes.send(write, undefined))
    expect(taken()).toEqual(['a?', 'a INSERT', 'a closed', 'b?', 'b INSERT'])
    rules.set('b', () => Promise.reject(lost('unknown')))
    rules.set('a', refuseWrites(answer))
    rules.set('c', refuseWrites(answer))
    await expect(nodes.send(write, undefined)).rejects.toMatchObject({
      code: 'ERR_NO_NODE',
      details: { started: 'unknown' },
    })
  })

  it('keeps errors that say nothing about the node', async () => {
    const { open, rules, taken } = setUp()
    const nodes = await open()
    rules.set('a', () => Promise.reject(new MeshError('ERR_SQL', 'no such table')))
    await expect(nodes.send(read, undefined)).rejects.toMatchObject({ code: 'ERR_SQL' })
    expect(taken()).toEqual(['a?', 'a SELECT 1'])
  })

  it('reports the loss first when the statement may have run, and why it was not read again', async () => {
    const { open, rules, answer } = setUp()
    const nodes = await open()
    rules.set('a', () => Promise.reject(lost('unknown')))
    rules.set('b', refuseWrites(answer, 'ERR_OVERLOADED'))
    await expect(nodes.send(read, undefined)).rejects.toMatchObject({
      code: 'ERR_NO_NODE',
      message: expect.stringContaining('it writes (ERR_OVERLOADED)'),
      details: { started: 'unknown' },
    })
  })

  it('gives the answer of the next node when the first has not started', async () => {
    const { open, rules } = setUp()
    const nodes = await open()
    rules.set('a', () => Promise.reject(lost('no')))
    rules.set('b', () => Promise.reject(new MeshError('ERR_SQL', 'no such table')))
    await expect(nodes.send(read, undefined)).rejects.toMatchObject({ code: 'ERR_SQL' })
  })

  it('reports that no node answers, and recovers', async () => {
    const { open, rules, isDown } = setUp()
    const nodes = await open()
    rules.set('a', () => Promise.reject(lost('no')))
    for (const name of ['a', 'b', 'c']) isDown.add(name)
    await expect(nodes.send(read, undefined)).rejects.toMatchObject({ code: 'ERR_NO_NODE' })
    isDown.delete('c')
    expect(await readAll(await nodes.send(read, undefined))).toHaveLength(1)
  })

  it('leaves a node that hangs, but waits there for a write', async () => {
    const { clock, open, rules, isHung, forever, answer, taken } = setUp()
    const nodes = await open()
    isHung.add('a')
    const writing = Promise.withResolvers<QueryResponse>()
    rules.set('a', ({ sql }) => (sql === 'INSERT' ? writing.promise : forever))
    rules.set('b', (asked) => (asked.sql === 'INSERT' ? refuseWrites(answer)(asked) : answer()))
    const reading = nodes.send(read, undefined)
    const written = nodes.send(request({ sql: 'INSERT' }), undefined)
    await settle()
    await clock.pass(2_999)
    expect(await readAll(await reading)).toHaveLength(1)
    await readAll(await nodes.send(read, undefined))
    expect(taken().at(-1)).toBe('b SELECT 1')
    writing.resolve(await answer())
    expect(await readAll(await written)).toHaveLength(1)
  })

  it('keeps the steps of a transaction on the node that began it', async () => {
    const { clock, open, isDown, rules, taken } = setUp()
    isDown.add('a')
    const nodes = await open()
    const step = (name: 'begin' | 'statement'): QueryRequest =>
      request({ sql: name, transaction: { id: 't', step: name } })
    rules.set('b', ({ sql }) =>
      Promise.resolve(
        sql === 'begin' ? { ...respond([]), batches: endless() } : respond(batchesOf(1, 1)),
      ),
    )
    const begun = await nodes.send(step('begin'), undefined)
    isDown.delete('a')
    await clock.pass(10_000)
    taken()
    await readAll(await nodes.send(step('statement'), undefined))
    await readAll(await nodes.send(read, undefined))
    await begun.batches[Symbol.asyncIterator]().return?.()
    await settle()
    expect(taken()).toEqual(['b statement', 'a SELECT 1', 'b closed'])
    await expect(nodes.send(step('statement'), undefined)).rejects.toMatchObject({
      code: 'ERR_TRANSACTION_LOST',
    })
  })
})

function endless(): QueryResponse['batches'] {
  const iterator = {
    next: () => new Promise<never>(() => undefined),
    return: () => Promise.resolve({ done: true, value: undefined } as const),
  }
  return { [Symbol.asyncIterator]: () => iterator }
}
