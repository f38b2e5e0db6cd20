import { describe, expect, it, vi } from 'vitest'
import { RetryBudget } from '../../../src/queries/routing/core/retry-budget.ts'
import { nearest } from '../../../src/queries/routing/core/strategies/nearest.ts'
import type { ClientRights } from '../../../src/query-protocol/core/client-rights.ts'
import type { LocalView } from '../../../src/queries/routing/core/types.ts'
import { MeshError, type ErrorCode } from '../../../src/base/errors.ts'
import type { Access, QueryEngine } from '../../../src/engines/engine.ts'
import type { QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { decodeHints } from '../../../src/sql/hints.ts'
import { settle, until } from '../../support/clock.ts'
import { toDescription } from '../../../src/query-protocol/description.ts'
import { fakeEngine } from '../../support/fake-engine.ts'
import {
  answer,
  answers,
  batch,
  engineOf,
  fails,
  from,
  load,
  overloaded,
  primary,
  read,
  setUp,
  type Setup,
} from '../../support/query-service.ts'

describe('a query for a database that nobody serves', () => {
  it.each([
    ['user', 'No node of the mesh serves user; did you mean users?'],
    ['warehouse', 'No node of the mesh serves warehouse'],
  ])('is refused: %s', async (database, message) => {
    const { ask } = setUp({ engine: null })
    await expect(ask({ database })).rejects.toMatchObject({ code: 'ERR_DATABASE_UNKNOWN', message })
  })

  it('is explained with the same suggestion', async () => {
    const { service } = setUp({ engine: null })
    const request = {
      database: 'user',
      sql: 'SELECT 1',
      parameters: [],
      priority: 'normal',
      hints: {},
    } as const
    const { reason } = await service.explain(request, new AbortController().signal)
    expect(reason).toContain('did you mean users?')
  })
})

describe('a session that needs a connection', () => {
  function connect(setup: Setup, access: Access, refusing: readonly string[] = []) {
    return setUp(setup).service.placement.connect({
      database: 'db',
      access,
      hints: {},
      timeoutMs: 10_000,
      signal: new AbortController().signal,
      connectHere: () => Promise.resolve('here'),
      connectAt: (peerId) =>
        refusing.includes(peerId)
          ? Promise.reject(new MeshError('ERR_DRAINING', 'stops', { details: { started: 'no' } }))
          : Promise.resolve(`at ${peerId}`),
    })
  }
  const engine = { ...engineOf(), begin: () => Promise.reject(new Error('not used')) }

  it('gets one here for reads, and at the primary for writes', async () => {
    const setup = {
      engine,
      local: { role: 'replica' },
      peers: [{ peerId: 'a' }, { peerId: 'b', ...primary }],
    } as const
    expect(await connect(setup, 'read')).toMatchObject({
      connection: 'here',
      route: { decision: 'local' },
    })
    expect(await connect(setup, 'write')).toMatchObject({
      connection: 'at b',
      route: { executedBy: { peerId: 'b' } },
    })
  })

  it('is not cancelled when the node gives a peer up', async () => {
    const { service } = setUp({ engine: null, peers: [{ peerId: 'a' }, { peerId: 'b' }] })
    const connecting = service.placement.connect({
      database: 'db',
      access: 'read',
      hints: {},
      timeoutMs: 10_000,
      signal: new AbortController().signal,
      connectHere: () => Promise.resolve('here'),
      connectAt: async (peerId) => {
        if (peerId === 'b') return 'at b'
        service.handlePeerDown('a')
        throw new MeshError('ERR_QUERY_CANCELLED', 'aborted')
      },
    })
    expect(await connecting).toMatchObject({ connection: 'at b' })
  })

  it('moves on to the next peer like a query', async () => {
    const setup = { engine: null, peers: [{ peerId: 'a' }, { peerId: 'b' }] }
    expect(await connect(setup, 'read', ['a'])).toMatchObject({
      connection: 'at b',
      route: { failedAttempts: [{ peerId: 'a', code: 'ERR_DRAINING' }] },
    })
  })

  it.each([
    ['a replica', { role: 'replica' }, [], true],
    ['a calm primary', primary, [{ peerId: 'a' }], false],
    [
      'an overloaded primary with a healthy peer',
      { ...primary, ...overloaded },
      [{ peerId: 'a' }],
      true,
    ],
    [
      'an overloaded primary with an overloaded peer',
      { ...primary, ...overloaded },
      [{ peerId: 'a', overloaded: true }],
      true,
    ],
    ['an overloaded primary alone', { ...primary, ...overloaded }, [], false],
  ] as const)('knows at %s whether reads and writes may part', (_where, local, peers, expected) => {
    expect(setUp({ local, peers }).service.placement.openSessions.splitOf('db', {}).isSplit).toBe(
      expected,
    )
  })
})

describe('a client with limited rights', () => {
  const reader: ClientRights = { client: 'grafana', databases: ['db'], writes: false }
  const { signal } = new AbortController()
  const refused = (rule: string) =>
    ({ code: 'ERR_FORBIDDEN', details: { rule: `grafana is ${rule}` } }) as const

  it('reads its databases only', async () => {
    const { ask } = setUp({})
    expect(await read(await ask({}, signal, reader))).toEqual(['here'])
    await expect(ask({ database: 'wages' }, signal, reader)).rejects.toMatchObject(
      refused('limited to the databases db'),
    )
  })

  it('does not write, nor run what no parser here understands', async () => {
    const writing = setUp({ engine: engineOf({ ...primary, access: 'write' }) })
    await expect(writing.ask({}, signal, reader)).rejects.toMatchObject(refused('read-only'))
    expect(await read(await writing.ask({}, signal, { ...reader, writes: true }))).toEqual(['here'])
    const { ask, asked } = setUp({ engine: null, peers: [{ peerId: 'a' }] })
    await expect(ask({ sql: 'PUZZLE' }, signal, reader)).rejects.toMatchObject(refused('read-only'))
    expect(asked).toEqual([])
  })

  it('does not write by a statement that only the server knows to write', async () => {
    let runs = 0
    const engine = fakeEngine({
      role: 'primary',
      classify: () => Promise.resolve('read'),
      execute: () => {
        runs++
        const details = { writes: true, started: 'no' }
        return Promise.reject(new MeshError('ERR_SQL', 'a view over a sequence', { details }))
      },
    })
    await expect(setUp({ engine }).ask({}, signal, reader)).rejects.toMatchObject(
      refused('read-only'),
    )
    expect(runs).toBe(1)
  })

  it('begins only transactions that read', async () => {
    const transaction = { id: 'ab'.repeat(16), step: 'begin' } as const
    await expect(
      setUp({ engine: engineOf(primary) }).ask({ transaction, access: 'write' }, signal, reader),
    ).rejects.toMatchObject(refused('read-only'))
  })
})

describe('a query that the local engine drops before its first row', () => {
  const dropping = (access: Access, code: ErrorCode = 'ERR_NOT_SERVING'): QueryEngine =>
    fakeEngine({
      role: 'primary',
      classify: () => Promise.resolve(access),
      execute: () => Promise.reject(new MeshError(code, 'the server restarts')),
    })

  it('is answered by another copy', async () => {
    const peers = [{ peerId: 'broken' }, { peerId: 'well' }]
    const behaviour = { broken: fails('ERR_NOT_SERVING') }
    const { ask, inFlight } = setUp({ engine: dropping('read'), peers, behaviour })
    const response = await ask()
    expect(await read(response)).toEqual(['well'])
    expect(response.route).toMatchObject({
      decision: 'forward',
      executedBy: { peerId: 'well' },
      failedAttempts: [
        { peerId: 'self', name: 'local1', message: 'the server restarts' },
        { peerId: 'broken' },
      ],
    })
    expect(inFlight).toEqual([1, 0])
  })

  it.each<[string, Access, ErrorCode, Partial<QueryRequest>]>([
    ['for a write', 'write', 'ERR_NOT_SERVING', {}],
    ['for a faulty statement', 'read', 'ERR_SQL', {}],
    ['that must run here', 'read', 'ERR_NOT_SERVING', { hints: { localOnly: true } }],
    ['that another node sent', 'read', 'ERR_NOT_SERVING', { visited: ['other'] }],
  ])('keeps its error %s', async (_case, access, code, overrides) => {
    const peers = [{ peerId: 'well', ...primary }]
    const { ask, asked } = setUp({ engine: dropping(access, code), peers })
    await expect(ask(overrides)).rejects.toMatchObject({ code, message: 'the server restarts' })
    expect(asked).toEqual([])
  })

  it('keeps its error without another copy', async () => {
    const { ask } = setUp({ engine: dropping('read') })
    await expect(ask()).rejects.toMatchObject({ message: 'the server restarts' })
  })
})

describe('a query', () => {
  it('runs locally, counts while it runs, and returns the load of the node', async () => {
    const { ask, inFlight } = setUp({})
    const response = await ask()
    expect(response.route).toMatchObject({ decision: 'local', executedBy: { name: 'local1' } })
    expect(response.trailer()).toBeNull()
    expect(await read(response)).toEqual(['here'])
    expect(response.trailer()).toMatchObject({ rows: 1, load })
    expect(inFlight).toEqual([1, 0])
  })

  it.each([
    ['its own copy', {}],
    ['a peer', { local: overloaded, peers: [{ peerId: 'a' }] }],
  ])('reaches %s only with a permit', async (_where, setup) => {
    const { ask, asked, inFlight, databases } = setUp(setup)
    const { gate } = databases.get('db').reads
    vi.spyOn(gate, 'toCarryAtOnce').mockReturnValue(null)
    vi.spyOn(gate, 'toCarry').mockRejectedValue(new MeshError('ERR_QUERY_CANCELLED', 'no permit'))
    await expect(ask()).rejects.toThrow('no permit')
    expect([...asked, ...inFlight]).toEqual([])
  })

  it('reports the load without itself', async () => {
    let inFlight = 0
    const seen = setUp({
      onInFlight: (count) => {
        inFlight = count
      },
      localLoad: () => ({ ...load, inFlight }),
    })
    const response = await seen.ask()
    await read(response)
    expect(response.trailer()?.load?.inFlight).toBe(0)
  })

  it('stops counting when its caller leaves before the first batch', async () => {
    const { ask, inFlight } = setUp({})
    const controller = new AbortController()
    await ask({}, controller.signal)
    controller.abort()
    expect(inFlight).toEqual([1, 0])
  })

  it('does not count when the engine refuses it', async () => {
    const engine = {
      ...engineOf(),
      execute: () => Promise.reject(new MeshError('ERR_SQL', 'no such column')),
    }
    const { ask, inFlight } = setUp({ engine })
    await expect(ask()).rejects.toMatchObject({ code: 'ERR_SQL' })
    expect(inFlight).toEqual([1, 0])
  })

  it('goes to the nearest peer when the node is overloaded, with the remaining time', async () => {
    const requests: QueryRequest[] = []
    const { ask, clock } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: {
        near: (request) => {
          requests.push(request)
          return answers('near')()
        },
      },
    })
    clock.advance(1)
    const response = await ask()
    expect(response.route).toMatchObject({
      decision: 'forward',
      executedBy: { peerId: 'near' },
      latencyMs: 10,
      reason: 'Local CPU 95% exceeds threshold 80%',
    })
    expect(await read(response)).toEqual(['near'])
    expect(requests).toMatchObject([{ visited: ['self'], timeoutMs: 10_000, access: 'read' }])
  })
})

describe('failover', () => {
  it.each([
    'ERR_PEER_UNREACHABLE',
    'ERR_OVERLOADED',
    'ERR_NOT_SERVING',
    'ERR_DRAINING',
    'ERR_QUORUM_LOST',
    'ERR_HOP_LIMIT',
  ] as const)('moves on after %s and says so', async (code) => {
    const { ask, asked } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: fails(code) },
    })
    const response = await ask()
    expect(asked).toEqual(['near', 'far'])
    expect(response.route).toMatchObject({
      executedBy: { peerId: 'far' },
      failedAttempts: [{ peerId: 'near', code }],
    })
    expect(await read(response)).toEqual(['far'])
  })

  it('tries the next peer when one fails before the first row', async () => {
    const { ask } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: {
        near: () => Promise.resolve(answer(from([], new MeshError('ERR_QUERY_BROKEN', 'gone')))),
      },
    })
    expect(await read(await ask())).toEqual(['far'])
  })

  it('does not happen after the first row', async () => {
    const { ask, asked } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: {
        near: () =>
          Promise.resolve(answer(from([batch('near')], new MeshError('ERR_QUERY_BROKEN', 'gone')))),
      },
    })
    await expect(read(await ask())).rejects.toMatchObject({ code: 'ERR_QUERY_BROKEN' })
    expect(asked).toEqual(['near'])
  })

  it.each(['ERR_SQL', 'ERR_READ_ONLY', 'ERR_QUERY_TIMEOUT', 'ERR_QUERY_CANCELLED'] as const)(
    'never repeats what ended with %s',
    async (code) => {
      const { ask, asked } = setUp({
        local: overloaded,
        peers: [{ peerId: 'near' }, { peerId: 'far' }],
        behaviour: { near: fails(code) },
      })
      await expect(ask()).rejects.toMatchObject({ code })
      expect(asked).toEqual(['near'])
    },
  )

  it('ends at the local node when no peer responds', async () => {
    const { ask, service } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE') },
    })
    const response = await ask()
    expect(response.route).toMatchObject({
      decision: 'local-overloaded',
      failedAttempts: [{ peerId: 'near' }],
    })
    expect(await read(response)).toEqual(['here'])
    expect(service.counters).toMatchObject({ localOverloaded: 1, forwarded: 0 })
  })

  it.each<[string, Partial<QueryRequest>, Partial<LocalView>, string]>([
    [
      'a wish',
      { hints: decodeHints('prefer-remote') },
      {},
      'The query prefers another node; no peer could answer',
    ],
    [
      'slowness',
      {},
      { trouble: { code: 'slow' } as const },
      'Local copy of db answers slowly; no peer could answer',
    ],
  ])('does not report an overload after %s', async (_, request, local, reason) => {
    const { ask, service } = setUp({
      local,
      peers: [{ peerId: 'near' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE') },
    })
    expect((await ask(request)).route).toMatchObject({
      decision: 'local',
      reason,
      failedAttempts: [{ peerId: 'near' }],
    })
    expect(service.counters).toMatchObject({ local: 1, localOverloaded: 0, forwarded: 0 })
  })

  it('names every attempt in the error of a node without a copy', async () => {
    const { ask } = setUp({
      engine: null,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE'), far: fails('ERR_OVERLOADED') },
    })
    await expect(ask()).rejects.toMatchObject({
      code: 'ERR_NO_HEALTHY_PEER',
      message: expect.stringMatching(/near: .*far: /) as string,
    })
  })

  it('ends at an overloaded peer when the node has no copy', async () => {
    const requests: Array<[string, boolean]> = []
    const refuseOnce =
      (name: string) =>
      (request: QueryRequest): Promise<QueryResponse> => {
        requests.push([name, request.lastResort])
        return request.lastResort ? answers(name)() : fails('ERR_OVERLOADED')()
      }
    const { ask } = setUp({
      engine: null,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: refuseOnce('near'), far: refuseOnce('far') },
    })
    expect(await read(await ask())).toEqual(['near'])
    expect(requests).toEqual([
      ['near', false],
      ['far', false],
      ['near', true],
    ])
  })

  it('stops after a query broke two peers, since it may be the cause', async () => {
    const peers = [{ peerId: 'near' }, { peerId: 'far' }, { peerId: 'farther' }]
    const { ask, asked, service } = setUp({
      local: overloaded,
      peers,
      behaviour: {
        near: fails('ERR_PEER_UNREACHABLE', 'unknown'),
        far: fails('ERR_PEER_UNREACHABLE', 'unknown'),
      },
    })
    await expect(ask()).rejects.toMatchObject({
      code: 'ERR_NO_HEALTHY_PEER',
      message: expect.stringContaining('no other node gets it') as string,
    })
    expect(asked).toEqual(['near', 'far'])
    expect(service.inFlight).toBe(0)
  })

  it('stops when the retry budget is used up', async () => {
    const retryBudget = new RetryBudget({ perSecond: 0, requestRatio: 0 })
    const { ask, asked, service } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE') },
      retryBudget,
    })
    expect((await ask()).route?.decision).toBe('local-overloaded')
    expect(asked).toEqual(['near'])
    expect(service.counters.retryBudgetExhausted).toBe(1)
  })

  it('happens as soon as membership declares the peer failed', async () => {
    const { ask, asked, service } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: {
        near: (_request, signal) =>
          new Promise((_resolve, reject) => {
            signal.addEventListener('abort', () =>
              reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled')),
            )
          }),
      },
    })
    const asking = ask()
    await until('it is asked', () => asked.length > 0)
    service.handlePeerDown('near')
    expect((await asking).route).toMatchObject({
      executedBy: { peerId: 'far' },
      failedAttempts: [{ code: 'ERR_PEER_UNREACHABLE' }],
    })
  })

  it('does not happen after the caller cancels', async () => {
    const controller = new AbortController()
    const { ask, asked } = setUp({
      local: overloaded,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: {
        near: (_request, signal) =>
          new Promise((_resolve, reject) => {
            signal.addEventListener('abort', () =>
              reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled')),
            )
          }),
      },
    })
    const asking = ask({}, controller.signal)
    await until('it is asked', () => asked.length > 0)
    controller.abort(new MeshError('ERR_QUERY_CANCELLED', 'the caller left'))
    await expect(asking).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    expect(asked).toEqual(['near'])
  })
})

describe('a query whose only copy loses the connection', () => {
  /** The copy answers after `failures`. */
  const askOnce = (
    failures: ReadonlyArray<'no' | 'unknown'>,
    sql: string,
    deps: Pick<Setup, 'classifyUnserved' | 'retryBudget'> = {},
  ) => {
    const accesses: string[] = []
    const { ask, clock } = setUp({
      engine: null,
      peers: [{ peerId: 'only', ...primary }],
      behaviour: {
        only: ({ access }) => {
          const started = failures[accesses.push(access) - 1]
          return started === undefined
            ? answers('only')()
            : fails('ERR_PEER_UNREACHABLE', started)()
        },
      },
      waits: true,
      ...deps,
    })
    const outcome = ask({ sql }).then(read, ({ code }: MeshError) => code)
    return { outcome, accesses, clock }
  }

  it.each<[string, string, ReadonlyArray<'no' | 'unknown'>]>([
    ['a read under way', 'SELECT 1', ['unknown']],
    ['a read that was not sent', 'SELECT 1', ['no', 'no', 'no']],
    ['a write that was not sent', 'INSERT', ['no', 'no', 'no']],
  ])('asks it again: %s', async (_what, sql, failures) => {
    const { outcome, accesses, clock } = askOnce(failures, sql)
    await settle()
    await clock.pass(1_000)
    expect(await outcome).toEqual(['only'])
    expect(accesses).toHaveLength(failures.length + 1)
  })

  it.each<[string, string, ErrorCode, number]>([
    ['a write under way', 'INSERT', 'ERR_QUERY_AMBIGUOUS', 1],
    ['a read that breaks it twice', 'SELECT 1', 'ERR_NO_HEALTHY_PEER', 2],
  ])('gives up %s', async (_what, sql, code, tries) => {
    const { outcome, accesses, clock } = askOnce(['unknown', 'unknown'], sql)
    await settle()
    await clock.pass(5_000)
    expect(await outcome).toBe(code)
    expect(accesses).toHaveLength(tries)
  })

  it('asks it again for a read that came before any copy was known', async () => {
    const found: Array<'read' | 'unknown'> = ['unknown', 'read']
    const classifyUnserved = () => Promise.resolve(found.shift() ?? 'unknown')
    const { outcome, accesses, clock } = askOnce(['unknown'], 'SELECT 1', { classifyUnserved })
    await settle()
    await clock.pass(100)
    expect(await outcome).toEqual(['only'])
    expect(accesses).toEqual(['unknown', 'read'])
  })

  it('gives up when the retry budget is used up', async () => {
    const retryBudget = new RetryBudget({ perSecond: 0, requestRatio: 0 })
    for (const access of ['read', 'unknown'] as const) {
      const found = [access, 'read'] as const
      let judged = 0
      const classifyUnserved = () => Promise.resolve(found[judged++] ?? 'read')
      const { outcome, accesses } = askOnce(['unknown'], 'SELECT 1', {
        classifyUnserved,
        retryBudget,
      })
      expect(await outcome).toMatch(/^ERR_/)
      expect(accesses).toEqual([access])
    }
  })
})

describe('a write', () => {
  it('goes from a replica to the primary', async () => {
    const { ask, asked } = setUp({
      engine: engineOf({ access: 'write' }),
      peers: [{ peerId: 'replica' }, { peerId: 'main', ...primary }],
    })
    await ask()
    expect(asked).toEqual(['main'])
  })

  it('is ambiguous when the connection broke after it was sent, and is never sent twice', async () => {
    const { ask, asked } = setUp({
      engine: engineOf({ access: 'write' }),
      peers: [
        { peerId: 'main', ...primary },
        { peerId: 'main2', ...primary },
      ],
      behaviour: {
        main: fails('ERR_PEER_UNREACHABLE', 'unknown'),
        main2: fails('ERR_PEER_UNREACHABLE', 'unknown'),
      },
    })
    await expect(ask()).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
    expect(asked).toHaveLength(1)
  })

  it.each(['ERR_DRAINING', 'ERR_OVERLOADED', 'ERR_INTERNAL'] as const)(
    'that ended with %s after it may have begun is ambiguous as well',
    async (code) => {
      const { ask, asked } = setUp({
        engine: engineOf({ access: 'write' }),
        peers: [
          { peerId: 'main', ...primary },
          { peerId: 'main2', ...primary },
        ],
        behaviour: { main: fails(code, 'unknown'), main2: fails(code, 'unknown') },
      })
      await expect(ask()).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
      expect(asked).toHaveLength(1)
    },
  )

  it('is refused with ERR_READ_ONLY by a read-only engine on any node', async () => {
    const { ask, asked } = setUp({
      engine: { ...engineOf({ access: 'write' }), isReadOnly: true },
      peers: [{ peerId: 'main', ...primary }],
    })
    await expect(ask()).rejects.toMatchObject({
      code: 'ERR_READ_ONLY',
      message: 'db cannot be written: its test engine only reads',
    })
    expect(asked).toEqual([])
  })

  it('is sent again when it provably did not start', async () => {
    const { ask } = setUp({
      engine: engineOf({ access: 'write' }),
      peers: [
        { peerId: 'main', ...primary },
        { peerId: 'main2', ...primary },
      ],
      behaviour: { main: fails('ERR_PEER_UNREACHABLE', 'no') },
    })
    expect(await read(await ask())).toEqual(['main2'])
  })

  it('goes to the primary when only a replica could classify it', async () => {
    const { ask, asked } = setUp({
      engine: null,
      peers: [{ peerId: 'replica' }, { peerId: 'main', latencyMs: 90, ...primary }],
      behaviour: { replica: fails('ERR_NOT_PRIMARY') },
    })
    expect(await read(await ask({ sql: 'UPSERT …' }))).toEqual(['main'])
    expect(asked).toEqual(['replica', 'main'])
  })

  it('is refused with ERR_NO_PRIMARY without a primary', async () => {
    const { ask } = setUp({ engine: engineOf({ access: 'write' }), peers: [{ peerId: 'replica' }] })
    await expect(ask()).rejects.toMatchObject({ code: 'ERR_NO_PRIMARY' })
  })
})

describe('a node without a copy', () => {
  it('repeats a read on another peer when the first one breaks after it was sent', async () => {
    const { ask } = setUp({
      engine: null,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE', 'unknown') },
    })
    expect(await read(await ask())).toEqual(['far'])
  })

  it('does not repeat a statement that may be a write', async () => {
    const { ask, asked } = setUp({
      engine: null,
      peers: [{ peerId: 'near' }, { peerId: 'far' }],
      behaviour: { near: fails('ERR_PEER_UNREACHABLE', 'unknown') },
    })
    await expect(ask({ sql: 'CALL something()' })).rejects.toMatchObject({
      code: 'ERR_QUERY_AMBIGUOUS',
    })
    expect(asked).toEqual(['near'])
  })
})

describe('a forwarded query', () => {
  it.each([
    ['twice forwarded', ['entry', 'other']],
    ['come back', ['self']],
  ])('that is %s is refused', async (_, visited) => {
    const { ask } = setUp({})
    await expect(ask({ visited })).rejects.toMatchObject({ code: 'ERR_HOP_LIMIT' })
  })

  it('runs locally and is never forwarded again', async () => {
    const { ask, asked, service } = setUp({ peers: [{ peerId: 'other' }] })
    expect(await read(await ask({ visited: ['entry'] }))).toEqual(['here'])
    expect(asked).toEqual([])
    expect(service.counters.servedForPeers).toBe(1)
  })

  it('is refused by an overloaded node, so that the sender tries another', async () => {
    const { ask, asked } = setUp({ local: overloaded, peers: [{ peerId: 'other' }] })
    await expect(ask({ visited: ['entry'] })).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
    expect(asked).toEqual([])
  })

  it('runs on an overloaded node as a last resort', async () => {
    const { ask } = setUp({ local: overloaded })
    expect(await read(await ask({ visited: ['entry'], lastResort: true }))).toEqual(['here'])
  })

  it('is classified by the local engine, not by its sender', async () => {
    const { ask } = setUp({ engine: engineOf({ access: 'write' }) })
    await expect(ask({ visited: ['entry'], access: 'read' })).rejects.toMatchObject({
      code: 'ERR_NOT_PRIMARY',
    })
  })
})

describe('a node in a minority', () => {
  const lost = new MeshError('ERR_QUORUM_LOST', 'local1 sees 1 of 3', {
    details: { started: 'no' },
  })
  const refusesAll = { refusalOf: () => lost } as const
  const readOnly = {
    refusalOf: (access: QueryRequest['access']) => (access === 'read' ? null : lost),
  } as const

  it.each([
    ['asked by a client', []],
    ['asked by a peer', ['entry']],
  ])('neither runs nor forwards queries when it refuses them, %s', async (_, visited) => {
    const { ask, asked, inFlight, service } = setUp({ ...refusesAll, peers: [{ peerId: 'other' }] })
    await expect(ask({ visited })).rejects.toMatchObject({
      code: 'ERR_QUORUM_LOST',
      details: { started: 'no' },
    })
    expect([asked, inFlight, service.counters.refused]).toEqual([[], [], 1])
  })

  it('runs reads and refuses possible writes when it is read-only', async () => {
    expect(await read(await setUp(readOnly).ask())).toEqual(['here'])
    const writer = setUp({
      ...readOnly,
      engine: engineOf({ access: 'write' }),
      peers: [{ peerId: 'primary', role: 'primary' }],
    })
    await expect(writer.ask()).rejects.toMatchObject({ code: 'ERR_QUORUM_LOST' })
    const unserved = setUp({
      ...readOnly,
      engine: null,
      peers: [{ peerId: 'primary', role: 'primary' }],
    })
    await expect(unserved.ask({ sql: 'CALL something()' })).rejects.toMatchObject({
      code: 'ERR_QUORUM_LOST',
    })
    expect([...writer.asked, ...unserved.asked]).toEqual([])
  })

  it('forwards a received write to the primary', async () => {
    const { ask } = setUp({ ...readOnly, engine: engineOf({ access: 'write' }) })
    await expect(ask({ visited: ['entry'] })).rejects.toMatchObject({ code: 'ERR_NOT_PRIMARY' })
  })

  it('is named by a sender whose peers are all in one', async () => {
    const { ask } = setUp({
      engine: null,
      peers: [{ peerId: 'a' }, { peerId: 'b' }],
      behaviour: { a: fails('ERR_QUORUM_LOST'), b: fails('ERR_QUORUM_LOST') },
    })
    await expect(ask()).rejects.toMatchObject({ code: 'ERR_QUORUM_LOST' })
    const mixed = setUp({
      engine: null,
      peers: [{ peerId: 'a' }, { peerId: 'b' }],
      behaviour: { a: fails('ERR_QUORUM_LOST'), b: fails('ERR_DRAINING') },
    })
    await expect(mixed.ask()).rejects.toMatchObject({ code: 'ERR_NO_HEALTHY_PEER' })
  })
})

describe('a node that runs one query at a time', () => {
  const oneSlot = { limitMax: 1, waitingMax: 1, waitingPerClassMax: 1 }
  const drain = async (response: QueryResponse): Promise<void> => {
    for await (const { rows } of response.batches) expect(rows).toBe(1)
  }

  it('queues a second query and refuses a third', async () => {
    const { service, ask } = setUp({ admission: oneSlot })
    const first = await ask()
    const second = ask()
    await expect(ask()).rejects.toMatchObject({
      code: 'ERR_OVERLOADED',
      details: { started: 'no' },
    })
    expect(service.inFlight).toBe(2)
    await drain(first)
    await drain(await second)
    expect(service.inFlight).toBe(0)
  })

  it('replaces a waiting query by one of a higher priority', async () => {
    const { ask } = setUp({ admission: oneSlot })
    const first = await ask()
    const low = ask({ priority: 'low' })
    const refused = expect(low).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
    const critical = ask({ hints: decodeHints('priority=critical') })
    await refused
    await drain(first)
    await drain(await critical)
  })

  it('frees the slot of a cancelled query, waiting or running', async () => {
    const { service, ask } = setUp({ admission: oneSlot })
    const [first, second] = [new AbortController(), new AbortController()]
    await ask({}, first.signal)
    const waiting = ask({}, second.signal)
    second.abort(new MeshError('ERR_QUERY_CANCELLED', 'gone'))
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    first.abort(new MeshError('ERR_QUERY_CANCELLED', 'gone'))
    expect(service.inFlight).toBe(0)
    await drain(await ask())
  })

  it('fails a query whose deadline passes while it waits', async () => {
    const { clock, ask } = setUp({ admission: oneSlot })
    await ask()
    const late = ask({ timeoutMs: 50 })
    await new Promise((resolve) => {
      setImmediate(resolve)
    })
    clock.advance(50)
    await expect(late).rejects.toMatchObject({
      code: 'ERR_QUERY_TIMEOUT',
      details: { started: 'no' },
    })
  })
})

describe('hints and sessions', () => {
  it('keep a query local, forward it or name its strategy', async () => {
    const { ask, asked } = setUp({ peers: [{ peerId: 'near' }] })
    expect(
      (await ask({ sql: '/*+ rdb: prefer-remote, strategy=least-connections */ SELECT 1' })).route,
    ).toMatchObject({
      decision: 'forward',
      executedBy: { peerId: 'near' },
      strategy: 'least-connections',
    })
    expect(
      (await ask({ sql: '/*+ rdb: prefer-remote */ SELECT 1', hints: decodeHints('local-only') }))
        .route,
    ).toMatchObject({ decision: 'local' })
    expect(asked).toEqual(['near'])
    await expect(ask({ hints: decodeHints('strategy=best') })).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
    })
  })

  it('are named in the next step when they cause a refusal', async () => {
    const { ask } = setUp({
      engine: engineOf({ access: 'write' }),
      peers: [{ peerId: 'main', ...primary }],
    })
    await expect(ask({ hints: decodeHints('local-only') })).rejects.toMatchObject({
      code: 'ERR_NOT_PRIMARY',
      nextStep: 'Leave out the hint local-only, which keeps the query on this node.',
    })
    expect((await ask()).route).toMatchObject({
      decision: 'forward',
      executedBy: { peerId: 'main' },
    })
  })

  it('probe candidates only for strategies that use probes', async () => {
    const peers = [{ peerId: 'a' }, { peerId: 'b' }]
    const { ask, probed } = setUp({
      engine: null,
      peers,
      custom: { own: () => ({ ...nearest, name: 'own', usesProbes: true }) },
    })
    await ask()
    expect(probed).toEqual([])
    await ask({ hints: decodeHints('strategy=probe-pool') })
    expect(probed).toEqual(['a', 'b'])
    await ask({ hints: decodeHints('strategy=own') })
    expect(probed).toEqual(['a', 'b', 'a', 'b'])
    const substitute = setUp({
      engine: null,
      peers,
      custom: { 'probe-pool': () => ({ ...nearest, name: 'probe-pool' }) },
    })
    await substitute.ask({ hints: decodeHints('strategy=probe-pool') })
    expect(substitute.probed).toEqual([])
  })

  it('keep the reads of a session at their peer', async () => {
    const { ask, asked } = setUp({ peers: [{ peerId: 'near' }, { peerId: 'far' }] })
    await ask({ hints: decodeHints('session=s, prefer-remote') })
    expect((await ask({ hints: decodeHints('session=s') })).route).toMatchObject({
      executedBy: { peerId: 'near' },
      reason: 'The session uses another node',
    })
    expect((await ask({ hints: decodeHints('session=t') })).route).toMatchObject({
      decision: 'local',
    })
    expect(asked).toEqual(['near', 'near'])
  })

  it('let a session read its own writes', async () => {
    const access = { of: 'write' as Access }
    const engine: QueryEngine = { ...engineOf(), classify: () => Promise.resolve(access.of) }
    const { clock, ask, asked } = setUp({ engine, peers: [{ peerId: 'main', role: 'primary' }] })
    await ask({ hints: decodeHints('session=s') })
    access.of = 'read'
    expect((await ask({ hints: decodeHints('session=s') })).route).toMatchObject({
      executedBy: { peerId: 'main' },
      reason: 'The session last wrote on main',
    })
    expect((await ask()).route).toMatchObject({ decision: 'local' })
    clock.advance(5_000)
    expect((await ask({ hints: decodeHints('session=s') })).route).toMatchObject({
      decision: 'local',
    })
    expect(asked).toEqual(['main', 'main'])
  })
})

it('a session leaves a copy only until that has its last write', async () => {
  let isBehind = true
  const engine: QueryEngine = {
    ...engineOf(),
    awaitPosition: (position) =>
      isBehind
        ? Promise.reject(
            new MeshError('ERR_TOO_STALE', 'not yet', {
              details: { started: 'no', reason: 'position' },
            }),
          )
        : Promise.resolve(position),
  }
  const { ask } = setUp({ engine, peers: [{ peerId: 'near' }, { peerId: 'main', ...primary }] })
  const hints = decodeHints('session=s')
  const response = await ask({ hints, after: '7/1/0/10' })
  expect(await read(response)).toEqual(['main'])
  expect(response.route?.reason).toBe('The last write of the session is not at self yet')
  isBehind = false
  expect(await read(await ask({ hints, after: '7/1/0/10' }))).toEqual(['here'])
})

describe('a session with an ambiguous or slow write', () => {
  it('reads at the node that may have written', async () => {
    const access = { of: 'write' as Access }
    const engine: QueryEngine = { ...engineOf(), classify: () => Promise.resolve(access.of) }
    const { ask, asked } = setUp({
      engine,
      peers: [{ peerId: 'main', role: 'primary' }],
      behaviour: {
        main: (request) =>
          request.access === 'write' ? fails('ERR_QUERY_BROKEN', 'unknown')() : answers('main')(),
      },
    })
    await expect(ask({ hints: decodeHints('session=s') })).rejects.toMatchObject({
      code: 'ERR_QUERY_AMBIGUOUS',
    })
    access.of = 'read'
    await ask({ hints: decodeHints('session=s') })
    expect(asked).toEqual(['main', 'main'])
  })

  it('reads at the writing node for a while after the write', async () => {
    const access = { of: 'write' as Access }
    const engine: QueryEngine = {
      ...engineOf({ role: 'primary' }),
      classify: () => Promise.resolve(access.of),
    }
    const { clock, ask } = setUp({ engine, peers: [{ peerId: 'near' }] })
    const written = await ask({ hints: decodeHints('session=s') })
    clock.advance(60_000)
    for await (const { rows } of written.batches) expect(rows).toBe(1)
    access.of = 'read'
    expect((await ask({ hints: decodeHints('session=s, prefer-remote') })).route).toMatchObject({
      decision: 'local',
    })
    clock.advance(5_000)
    expect((await ask({ hints: decodeHints('session=s, prefer-remote') })).route).toMatchObject({
      decision: 'forward',
    })
  })
})

describe('the cache of a node that forwards a write', () => {
  it('returns no result from before the write, however the write ends', async () => {
    for (const ends of [answers('main'), fails('ERR_QUERY_BROKEN', 'unknown')]) {
      const access = { of: 'read' as Access }
      const runs = { count: 0 }
      const engine: QueryEngine = {
        ...engineOf(),
        classify: () => Promise.resolve(access.of),
        execute: () =>
          Promise.resolve({
            format: 'raw',
            header: Buffer.from('h'),
            batches: from([batch(`run ${++runs.count}`)]),
          }),
      }
      const { ask } = setUp({
        engine,
        peers: [{ peerId: 'main', role: 'primary' }],
        behaviour: { main: ends },
        cacheBytes: 1 << 20,
      })
      const read = async (hints = {}): Promise<void> => {
        for await (const { rows } of (await ask({ hints })).batches) expect(rows).toBe(1)
      }
      await read()
      await read()
      expect(runs.count).toBe(1)
      access.of = 'write'
      await ask().catch(() => undefined)
      access.of = 'read'
      await read()
      expect(runs.count).toBe(2)
    }
  })
})

describe('a statement that the local parser cannot judge', () => {
  const frozen = new MeshError('ERR_NOT_SERVING', 'frozen', { details: { reason: 'frozen' } })
  const damaged = new MeshError('ERR_SQL', 'checksum', { details: { kind: 'Data Corruption' } })
  const remote = { hints: { preferRemote: true } }
  const reader: ClientRights = { client: 'reader', databases: 'all', writes: false }

  /** `late` is the engine's verdict for a caller that waits for it. */
  function setUpStuck(error: MeshError, late: Access, more: Setup = {}) {
    const sent: string[] = []
    const engine: QueryEngine = {
      ...engineOf(primary),
      classify: (_sql, _signal, mayGiveUp) =>
        mayGiveUp?.() === true ? Promise.reject(error) : Promise.resolve(late),
    }
    const b = ({ access }: QueryRequest): Promise<QueryResponse> => {
      sent.push(access)
      return answers('b')()
    }
    const made = setUp({ engine, peers: [{ peerId: 'b' }], behaviour: { b }, ...more })
    made.setMember('b', [{ name: 'db', role: 'replica', engine: 'duckdb' }])
    return { ...made, sent }
  }

  it.each([frozen, damaged])('is judged by the peer (%s)', async (error) => {
    const { ask, sent } = setUpStuck(error, 'write')
    expect(await read(await ask(remote))).toEqual(['b'])
    await read(await ask(remote, undefined, reader))
    await read(await ask({ ...remote, sql: toDescription('SELECT 1') }))
    expect(sent).toEqual(['unknown', 'unknown', 'read'])
  })

  it('waits for the engine if it looks like a write', async () => {
    const { ask } = setUpStuck(frozen, 'write')
    expect(await read(await ask({ ...remote, sql: 'DELETE FROM t' }))).toEqual(['here'])
  })

  it('does not let a read-only client write, here or at a peer', async () => {
    const refusal = { code: 'ERR_FORBIDDEN' }
    await expect(setUpStuck(frozen, 'write').ask({}, undefined, reader)).rejects.toMatchObject(
      refusal,
    )
    const unsure = setUpStuck(frozen, 'write', {
      classifyUnserved: () => Promise.resolve('unknown'),
    })
    await expect(unsure.ask(remote, undefined, reader)).rejects.toMatchObject(refusal)
    expect(unsure.sent).toEqual([])
  })

  it.each(['read', 'write'] as const)('runs here once, as the %s that it is', async (late) => {
    const { ask, inFlight } = setUpStuck(frozen, late)
    expect(await read(await ask())).toEqual(['here'])
    expect(inFlight).toEqual([1, 0])
  })
})
