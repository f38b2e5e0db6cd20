import { describe, expect, it } from 'vitest'
import { type RouteHints } from '../../../../src/sql/hints.ts'
import { type ErrorCode, MeshError } from '../../../../src/base/errors.ts'
import { copiesWith, copyBehind } from '../../../../src/queries/placement/own-writes.ts'
import { awaitWrite } from '../../../../src/databases/local/await-write.ts'
import type { QueryResponse } from '../../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
import { peerView } from '../../../support/contracts/strategy.ts'
import { settle } from '../../../support/clock.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { readAll, respond } from '../../../support/query-plane.ts'
import { setUp as setUpNode } from '../../../support/query-service.ts'

const signal = new AbortController().signal

/** An answer whose trailer has a position. */
function answer(position?: string): QueryResponse {
  const response = respond([])
  return {
    ...response,
    trailer: () => {
      const trailer = response.trailer()
      return trailer === null || position === undefined ? trailer : { ...trailer, position }
    },
  }
}

function refuse(code: ErrorCode, details: MeshError['details'] = {}): never {
  throw new MeshError(code, `says ${code}`, { details: { started: 'no', ...details } })
}
const lacks = (copy: string): never => refuse('ERR_TOO_STALE', { reason: 'position', copy })

/** A node without a copy, and its peers `copy0` to `copy2`. */
function setUp() {
  const asked: Array<string | undefined> = []
  type Run = (after: string | undefined, peerId: string) => QueryResponse | Promise<QueryResponse>
  const runs = new Map<string, Run>()
  const node = setUpNode({
    engine: null,
    peers: [0, 1, 2].map((index) => ({ peerId: `copy${index}` })),
    waits: true,
    deps: {
      forward: async (peerId, { sql, after }) => {
        asked.push(after)
        return await runs.get(sql)!(after, peerId)
      },
    },
  })
  const ask = async (
    run: Run,
    changes: Partial<QueryRequest> = {},
    hints: Partial<RouteHints> = { session: 's' },
  ): Promise<void> => {
    const sql = `SELECT ${runs.size}`
    runs.set(sql, run)
    await readAll(await node.ask({ sql, hints, timeoutMs: 30_000, ...changes }))
  }
  return { clock: node.clock, sessions: node.service.sessions, ask, asked, service: node.service }
}

describe('a session', () => {
  it('asks for the position of its write, and then reads after it', async () => {
    const { ask, asked, sessions } = setUp()
    await ask(() => answer('7/1/0/10'))
    await ask(() => answer())
    await ask(() => answer(), {}, { session: 'other' })
    expect(asked).toEqual(['', '7/1/0/10', ''])
    expect(sessions.positionOf('db', 's')).toBe('7/1/0/10')
  })

  it('takes the later of its own position and that of its client', async () => {
    const { ask, asked } = setUp()
    await ask(() => answer('7/1/0/10'))
    await ask(() => answer(), { after: '7/1/0/20' })
    await ask(() => answer(), { after: '7/1/0/5' })
    expect(asked).toEqual(['', '7/1/0/20', '7/1/0/10'])
  })

  it('moves on from copies without its write', async () => {
    const { ask, asked, service } = setUp()
    await ask((_, peerId) => (peerId === 'copy2' ? answer() : lacks(peerId)))
    expect(asked).toHaveLength(3)
    expect(service.counters).toMatchObject({ copiesBehind: 2, writesLost: 0 })
  })

  it('waits for a new primary', async () => {
    const { ask, clock } = setUp()
    let isPromoted = false
    const waiting = ask((_, peerId) => (isPromoted ? answer() : lacks(peerId)))
    await settle()
    await clock.pass(1_000)
    isPromoted = true
    await clock.pass(200)
    await expect(waiting).resolves.toBeUndefined()
  })

  it('hears before its deadline that no copy has its write, although each takes a while', async () => {
    const { ask, clock } = setUp()
    const run = async (_: unknown, peerId: string): Promise<QueryResponse> => {
      await new Promise<void>((resolve) => clock.setTimer(250, resolve))
      return lacks(peerId)
    }
    const reported = ask(run).catch((error: unknown) => ({ error, atMs: clock.nowMs() }))
    const deadlineMs = clock.nowMs() + 30_000
    await settle()
    await clock.pass(31_000)
    expect(await reported).toMatchObject({ error: { code: 'ERR_TOO_STALE' } })
    expect((await reported)?.atMs).toBeLessThanOrEqual(deadlineMs - 100)
  })

  it('stays on the node if it must, even without its write', async () => {
    const engine = fakeEngine({ awaitPosition: () => Promise.resolve().then(() => lacks('self')) })
    const { ask, asked } = setUpNode({ engine, peers: [{ peerId: 'a' }], waits: true })
    const refusal = ask({ after: '7/1/0/5', hints: { localOnly: true } })
    await expect(refusal).rejects.toThrow('says ERR_TOO_STALE')
    expect(asked).toEqual([])
  })

  it('learns once that its write was lost', async () => {
    const { ask, asked, service } = setUp()
    await ask(() => answer('7/1/0/10'))
    const place = (after: string | undefined): QueryResponse =>
      after === '7/1/0/10' ? refuse('ERR_WRITE_LOST', { position: '7/2/0/0' }) : answer()
    const results = await Promise.allSettled([ask(place), ask(place), ask(place)])
    expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    await ask(place)
    expect(asked.at(-1)).toBe('7/2/0/0')
    expect(service.counters.writesLost).toBe(1)
  })
})

describe('other queries', () => {
  it('carry no position', async () => {
    const { ask, asked } = setUp()
    await ask(() => answer(), {}, {})
    expect(asked).toEqual([undefined])
  })

  it('carry the position of a client without a session', async () => {
    const { ask, asked } = setUp()
    await ask(() => answer(), { after: '7/1/0/20' }, {})
    expect(asked).toEqual(['7/1/0/20'])
  })
})

describe('an engine', () => {
  it('reports a changed position, and is named when it lacks the write', async () => {
    const engine = fakeEngine({
      awaitPosition: (position) =>
        Promise.resolve().then(() =>
          position === 'later' ? refuse('ERR_TOO_STALE', { reason: 'position' }) : 'new',
        ),
    })
    expect(await awaitWrite(engine, 'old', 'me', signal)).toBe('new')
    expect(await awaitWrite(engine, 'new', 'me', signal)).toBeUndefined()
    const error: unknown = await awaitWrite(engine, 'later', 'me', signal).catch((e: unknown) => e)
    expect(copyBehind(error)).toBe('me')
  })

  it('without positions has the write only as the primary', async () => {
    expect(
      await awaitWrite(fakeEngine({ role: 'primary' }), '7/1/0/1', 'me', signal),
    ).toBeUndefined()
    const error: unknown = await awaitWrite(fakeEngine(), '7/1/0/1', 'me', signal).catch(
      (e: unknown) => e,
    )
    expect(copyBehind(error)).toBe('me')
  })
})

describe('the copies for a session', () => {
  const peers = [
    peerView({ peerId: 'a' }),
    peerView({ peerId: 'b' }),
    peerView({ peerId: 'old', hasPositions: false }),
    peerView({ peerId: 'p', role: 'primary', hasPositions: false }),
  ]
  const ids = (after: string | undefined, lacking: string[] = []): string[] =>
    copiesWith(peers, after, new Set(lacking)).map(({ peerId }) => peerId)

  it('are all before its first write', () => {
    expect(ids(undefined)).toHaveLength(4)
    expect(ids('')).toHaveLength(4)
  })

  it('are those that can tell whether they have its write, and the primary', () => {
    expect(ids('7/1/0/1')).toEqual(['a', 'b', 'p'])
  })

  it('are the primary after one without the write, or the others if there is none', () => {
    expect(ids('7/1/0/1', ['a'])).toEqual(['p'])
    expect(ids('7/1/0/1', ['a', 'p'])).toEqual(['b'])
  })
})

describe('an error that is not about a position', () => {
  it('names no copy', async () => {
    const errors = [
      new MeshError('ERR_SQL', 'other', { details: { reason: 'position', copy: 'a' } }),
      new MeshError('ERR_TOO_STALE', 'other', { details: { reason: 'lag', copy: 'a' } }),
      new MeshError('ERR_TOO_STALE', 'other', { details: { reason: 'position', copy: 1 } }),
    ]
    expect(errors.map(copyBehind)).toEqual([null, null, null])
    for (const error of [errors[1], new TypeError('a bug')]) {
      const engine = fakeEngine({ awaitPosition: () => Promise.reject(error) })
      await expect(awaitWrite(engine, '7/1/0/5', 'self', signal)).rejects.toBe(error)
    }
  })

  it('is passed on at once, and counts as neither a lost write nor a copy behind', async () => {
    const { ask, asked, sessions, service } = setUp()
    sessions.handlePosition('db', 's', '7/1/0/5')
    await expect(ask(() => refuse('ERR_SQL', { position: '7/2/0/0' }))).rejects.toThrow(
      'says ERR_SQL',
    )
    expect([asked, sessions.positionOf('db', 's'), service.counters]).toMatchObject([
      ['7/1/0/5'],
      '7/1/0/5',
      { copiesBehind: 0, writesLost: 0 },
    ])
  })
})

it.each([
  [{}, /last write of the session/],
  [{ consistency: 'strong' }, /says ERR_TOO_STALE/],
])('asks a copy again in each round, and then says what it lacks: %j', async (details, message) => {
  const { ask, clock } = setUp()
  await clock.pass(100_000)
  let refusals = 0
  const place = (_: unknown, copy: string): never => (
    refusals++,
    refuse('ERR_TOO_STALE', { reason: 'position', copy, ...details })
  )
  const outcome = ask(place, { after: '7/1/0/5' }, {}).catch((error: unknown) => error)
  await settle()
  await clock.pass(30_000)
  expect(await outcome).toMatchObject({
    message: expect.stringMatching(message) as unknown,
    details: { started: 'no', reason: 'position' },
  })
  expect(refusals).toBeGreaterThan(10)
})

it.each([{ state: 'suspect' }, { status: 'unhealthy' }] as const)(
  'prefers no primary that is %j',
  (fields) => {
    const peers = [
      peerView({ peerId: 'primary', role: 'primary', ...fields }),
      peerView({ peerId: 'replica', role: 'replica' }),
    ]
    expect(copiesWith(peers, '', new Set(['other']))).toEqual(peers)
  },
)
