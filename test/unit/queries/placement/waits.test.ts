import { describe, expect, it } from 'vitest'
import { MeshError, notStarted } from '../../../../src/base/errors.ts'
import { PRIMARY_WAIT_MS } from '../../../../src/queries/placement/core/next-step.ts'
import { Waits } from '../../../../src/queries/placement/waits.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
import { settle } from '../../../support/clock.ts'
import { announcePrimary, answers, read, setUp } from '../../../support/query-service.ts'

const WRITE = { sql: 'INSERT', access: 'write', timeoutMs: 30_000 } as const

/** A node without a copy, whose only peer refuses everything until `serve` is called. */
function setUpNode() {
  const peers = [{ peerId: 'a', role: 'primary' as const }]
  const mesh = {
    run: (): Promise<QueryResponse> => Promise.reject(notStarted('ERR_NOT_PRIMARY', 'nobody')),
  }
  const behaviour = { a: () => mesh.run(), b: () => mesh.run() }
  const waits = new Waits({
    nowMs: () => clock.nowMs(),
    wallMs: () => clock.wallMs(),
    setTimer: (ms, run) => clock.setTimer(ms, run),
  })
  const node = setUp({ engine: null, peers, behaviour, deps: { waits } })
  const { clock } = node
  clock.advance(10_000)
  const serve = (peerId: string, run = answers(peerId)): void => {
    peers[0]!.peerId = peerId
    mesh.run = run
  }
  const send = (request: Partial<QueryRequest> = WRITE, signal?: AbortSignal) =>
    node.ask(request, signal).then(read, (error: MeshError) => error)
  return { ...node, waits, serve, send }
}

function withoutPrimary() {
  const node = setUpNode()
  announcePrimary(node, 'a', { isUp: false })
  const failOver = (run = answers('b')): void => {
    node.serve('b', run)
    announcePrimary(node, 'b', { timeline: 2 })
  }
  return { ...node, failOver }
}

describe('a write at a node that stops', () => {
  it('goes to a successor that comes in time, and the handover waits for that', async () => {
    const { clock, failOver, send, waits, databases } = withoutPrimary()
    waits.handleStopping(1_000)
    const written = send()
    await settle()
    await clock.pass(100)
    const startedMs = clock.nowMs()
    const resumed = databases
      .get('db')
      .untilWritesResume(Infinity)
      .then(() => clock.nowMs())
    await clock.pass(800)
    failOver()
    await clock.pass(100)
    expect(await written).toEqual(['b'])
    expect(await resumed).toBeGreaterThan(startedMs + 800)
  })

  it.each([0, 1_000])('is refused as not started after %i ms, also if it waits', async (ms) => {
    const { clock, send, waits } = withoutPrimary()
    const early = send()
    await settle()
    await clock.pass(100)
    waits.handleStopping(ms)
    const late = send()
    await settle()
    await clock.pass(ms + 40)
    const refusal = { code: 'ERR_DRAINING', details: { started: 'no' } }
    expect(await Promise.all([early, late])).toMatchObject([refusal, refusal])
  })
})

describe('a write without a primary', () => {
  it('waits, and runs on the primary that comes up', async () => {
    const { clock, failOver, asked, send } = withoutPrimary()
    const writes = [send(), send()]
    await settle()
    await clock.pass(5_000)
    expect(asked).toHaveLength(2)
    failOver()
    await clock.pass(20)
    expect(await Promise.all(writes)).toEqual([['b'], ['b']])
  })

  it.each([
    ['shortly before its deadline', 30_000, 29_900],
    ['after a minute', 600_000, PRIMARY_WAIT_MS],
  ])('is refused %s, and has not started', async (_, timeoutMs, atMs) => {
    const { clock, send } = withoutPrimary()
    let refusal: unknown = null
    const written = send({ ...WRITE, timeoutMs }).then((error) => (refusal = error))
    await settle()
    await clock.pass(atMs - 100)
    expect(refusal).toBeNull()
    await clock.pass(200)
    await written
    expect(refusal).toMatchObject({ code: 'ERR_NO_PRIMARY', details: { started: 'no' } })
    expect(String(refusal)).toContain(`waited ${Math.round(atMs / 1000)} s`)
  })

  it('is refused at once where no server fails over, and where it must run locally', async () => {
    expect(await setUpNode().send()).toMatchObject({ code: 'ERR_NO_PRIMARY' })
    for (const request of [{ hints: { localOnly: true } }, { visited: ['c'] }])
      expect(await withoutPrimary().send({ ...WRITE, ...request })).toBeInstanceOf(MeshError)
  })

  it.each([
    ['names the refusal if it is stopped after a long wait', 100, true],
    ['does not blame a short wait if it is stopped after a long run', 9_000, false],
  ])('%s', async (_, runMs, isBlocked) => {
    const { clock, failOver, send } = withoutPrimary()
    const running = Promise.withResolvers<never>()
    const written = send()
    await settle()
    await clock.pass(1_000)
    failOver(() => running.promise)
    await clock.pass(runMs)
    running.reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled'))
    const { details } = (await written) as MeshError
    expect(String(details['blocked']).includes('nobody')).toBe(isBlocked)
  })

  it('leaves when its client does', async () => {
    const { clock, send } = withoutPrimary()
    const controller = new AbortController()
    const written = send(WRITE, controller.signal)
    await settle()
    await clock.pass(50)
    controller.abort()
    expect(await written).toMatchObject({ code: 'ERR_NO_PRIMARY' })
  })

  it('a read of its session follows the primary that has taken over', async () => {
    const { clock, failOver, send, service } = withoutPrimary()
    service.sessions.handleQuery({ database: 'db', access: 'write' }, 's', 'a')
    const rows = send({ hints: { session: 's', consistency: 'eventual' } })
    await settle()
    await clock.pass(50)
    failOver()
    await clock.pass(20)
    expect(await rows).toEqual(['b'])
  })
})

describe('a query whose only copy restarts', () => {
  function restarting(role: 'primary' | 'replica', forMs = 60_000) {
    const node = setUpNode()
    const offers = [{ name: 'db', role, engine: 'duckdb' }]
    node.setMember('a', offers, { datagramEpoch: 1 })
    node.clock.advance(10_000)
    node.databases.handleAway('a', forMs)
    const restart = (): void => {
      node.serve('a')
      node.setMember('a', offers, { datagramEpoch: 2 })
    }
    return { ...node, restart }
  }

  it('waits for the copy, and runs when it is back', async () => {
    const { clock, restart, send } = restarting('primary')
    const both = [send(), send({ hints: { consistency: 'eventual' } })]
    await settle()
    await clock.pass(5_000)
    restart()
    await clock.pass(100)
    expect(await Promise.all(both)).toEqual([['a'], ['a']])
  })

  it('fails when the copy does not return in time', async () => {
    const { clock, send } = restarting('primary', 5_000)
    const answer = send()
    await settle()
    await clock.pass(6_000)
    expect(await answer).toMatchObject({ code: 'ERR_NO_PRIMARY' })
  })

  it('ends with its caller, before the pause is over', async () => {
    const { restart, send } = restarting('primary')
    const caller = new AbortController()
    const answer = send(WRITE, caller.signal)
    await settle()
    restart()
    caller.abort()
    expect(await answer).toMatchObject({ code: 'ERR_NO_PRIMARY' })
  })

  it('fails at once if it writes, and only a replica restarts', async () => {
    expect(await restarting('replica').send()).toMatchObject({ code: 'ERR_NO_PRIMARY' })
  })
})
