/** Transactions across databases step by step, with the real drivers in virtual time. */
import { createHash } from 'node:crypto'
import { describe, expect, it, vi } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { DECISIONS_PREFIX } from '../../../src/coordination/coordination.ts'
import { writeName } from '../../../src/queries/two-phase/core/prepared-names.ts'
import { SWEEP_MS } from '../../../src/queries/two-phase/core/sweep.ts'
import { CALL_TYPE } from '../../../src/queries/two-phase/deps.ts'
import type { PreparedTransactions } from '../../../src/engines/engine.ts'
import { readPositions } from '../../../src/query-protocol/across-databases.ts'
import { readToEnd } from '../../../src/query-protocol/results/encoded-result.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'
import { QUORUM } from '../processes/coordination.ts'
import { type Host, OPTIONS } from './host.ts'
import { FAILING_STATEMENT, statementOf } from './store.ts'
import { requestOf, type Session, World } from './world.ts'

const NEVER = new AbortController().signal
const WITH_DUCKDB = ['east', 'vault']
const SERVERS = ['east', 'west']
const ID = 'a'.repeat(12)
const REGISTER = { decider: 'vault', identity: ID, key: `west.${ID}`, version: 1 }
const NAME = writeName({ mesh: ID, register: REGISTER, branch: 0 })
const text = (form: RegExp): unknown => expect.stringMatching(form)

/** A world whose client is at `west`. Its transactions are transfer 1. */
class Script extends World {
  at<T>(host: Host, work: () => Promise<T>): Promise<T> {
    return this.cluster.finish(host.node.process, work)
  }

  open(databases: readonly string[], fields: Partial<QueryRequest> = {}): Promise<Session> {
    return this.at(this.west, () => this.begin(this.west.node, databases, fields))
  }

  send({ send }: Session, ...step: Parameters<Session['send']>) {
    return this.at(this.west, () => send(...step))
  }

  /** Returns the open transaction. */
  async write(databases: readonly string[], fields: Partial<QueryRequest> = {}): Promise<Session> {
    const session = await this.open(databases, fields)
    for (const database of databases)
      await this.send(session, 'statement', database, statementOf(1))
    return session
  }

  async commit(databases: readonly string[]): Promise<void> {
    await this.send(await this.write(databases), 'commit')
  }

  /** Kills the coordinator when a step arrives at a host. */
  async loseCoordinator(databases: readonly string[], host: Host, atStep: string): Promise<void> {
    const session = await this.write(databases)
    host.node.service.onStep = (step) => {
      if (step === atStep) this.west.node.process.isAlive = false
    }
    await Promise.allSettled([this.send(session, 'commit')])
    host.node.service.onStep = () => undefined
  }

  call(to: Host, name: string, asked: unknown): Promise<unknown> {
    const { messages } = this.west.node.membership
    return this.at(this.west, () =>
      messages.request({ peerId: to.store.name }, CALL_TYPE, { name, asked }, { timeoutMs: 5_000 }),
    )
  }

  list() {
    return this.at(this.east, async () => (await this.east.node.twoPhase.load()).inDoubt.list())
  }

  resolve(id: string, outcome: 'commit' | 'abort') {
    return this.at(this.east, async () =>
      (await this.east.node.twoPhase.load()).inDoubt.resolve(id, outcome),
    )
  }

  get committed(): string {
    return this.hosts.flatMap(({ store }) => (store.committed.has(1) ? store.name : [])).join()
  }

  get openBranches(): number {
    return this.hosts.reduce((sum, { node }) => sum + node.service.open.size, 0)
  }

  /** The markers of the registers, without the row of the identity. */
  get markers(): string[] {
    const all = [
      ...this.cluster.coordination.values(DECISIONS_PREFIX),
      ...(this.vault.store.rows?.values() ?? []),
    ]
    return all.filter(({ key }) => key.includes('.')).map(({ value }) => value)
  }

  get reasons(): string[] {
    return this.east.node.twoPhase.doubts().map(({ reason }) => reason)
  }

  logged(form: RegExp): number {
    return this.scheduler.trace.filter((line) => form.test(line)).length
  }
}

function script(steps: (world: Script) => Promise<void>): () => Promise<void> {
  return async () => {
    const world = new Script(1)
    await world.cluster.run(() => world.scheduler.pass(100).then(() => steps(world)))
  }
}

describe('a transaction', () => {
  it.each([
    [['vault', 'east'], 'east,vault', /^commit 3 east=east$/],
    [['west', 'east'], 'east,west', /^commit \d+ east=east west=west$/],
  ])('in %j commits with one register, which a sweep deletes', (databases, committed, marker) =>
    script(async (world) => {
      await world.commit(databases)
      await world.send(await world.write(databases), 'rollback')
      await world.commit(databases)
      const session = await world.write(databases)
      const { header, route, format } = await world.send(session, 'commit')
      await world.at(world.west, () => readToEnd(session.begun.batches))
      expect([world.committed, world.markers, world.openBranches]).toEqual([
        committed,
        [text(marker)],
        0,
      ])
      expect([format, route?.executedBy.peerId, readPositions(header)]).toEqual([
        'raw',
        'east',
        committed.split(',').map((name) => [name, `commit at ${name}`]),
      ])
      expect(world.west.node.twoPhase.counters()).toEqual({
        across: { committed: 3, rolledBack: 0, unknown: 0 },
        recovered: { committed: 0, rolledBack: 0 },
        inDoubt: 0,
      })
      expect([world.west.node.service.reported, world.logged(/unfinished/)]).toEqual([[], 0])
      await expect(world.send(session, 'commit')).rejects.toThrow('it is not open')
      await world.scheduler.pass(3.2 * SWEEP_MS)
      expect(world.markers).toEqual([])
      await world.commit(databases)
      expect(world.markers).toHaveLength(1)
    })(),
  )

  it(
    'that only reads needs no register, also in two DuckDB databases',
    script(async (world) => {
      const session = await world.open(['vault', 'east', 'west'], { access: 'read' })
      expect(world.openBranches).toBe(3)
      await world.send(session, 'commit')
      expect([world.markers, world.openBranches]).toEqual([[], 0])
    }),
  )

  it.each([
    [['east']],
    [['east', 'east']],
    [['east', 'no name!']],
    [Array.from({ length: 17 }, (_, at) => `d${at}`)],
  ])('does not begin in %j', (databases) =>
    script(async (world) => {
      await expect(world.open(databases)).rejects.toMatchObject({
        code: 'ERR_OPTION_INVALID',
        details: { started: 'no' },
      })
    })(),
  )

  it(
    'does not write to two DuckDB databases',
    script(async (world) => {
      Object.assign(world.west.node.engine, { kind: 'duckdb' })
      await expect(world.open(['west', 'vault'])).rejects.toMatchObject({
        code: 'ERR_TRANSACTION_UNSUPPORTED',
        message: text(/^west and vault are/),
        details: { started: 'no' },
      })
      await world.open(['west', 'vault'], { access: 'read' })
    }),
  )

  it.each([
    [{ begin: undefined }, /cannot take part/],
    [{ partRefusal: undefined }, /cannot take part/],
    [
      {
        partRefusal: () =>
          Promise.resolve(new MeshError('ERR_TRANSACTION_UNSUPPORTED', 'not in sync')),
      },
      /^not in sync/,
    ],
  ])(
    'names the database whose engine refuses, and ends the other branches: %j',
    (fields, message) =>
      script(async (world) => {
        Object.assign(world.vault.node.engine, fields)
        await expect(world.open(WITH_DUCKDB)).rejects.toMatchObject({
          code: 'ERR_TRANSACTION_UNSUPPORTED',
          message: text(message),
          details: { part: 'vault' },
        })
        expect(world.openBranches).toBe(0)
      })(),
  )

  it(
    'does not begin in PostgreSQL databases without a quorum',
    script(async (world) => {
      world.cluster.network.cut('west', QUORUM)
      await expect(world.open(SERVERS)).rejects.toMatchObject({
        code: 'ERR_NO_COORDINATION',
        message: text(/decided in the coordination log/),
        details: { started: 'no' },
      })
      await world.commit(WITH_DUCKDB)
    }),
  )

  it.each([
    ['REPEATABLE READ', 0],
    ['SERIALIZABLE', 1],
  ])('passes the level %s on', (level, atDuckDb) =>
    script(async (world) => {
      const sql = `SET TRANSACTION ISOLATION LEVEL ${level}`
      for (const begin of [`-- ${sql}`, `${sql};`, sql])
        await world.open(WITH_DUCKDB, { sql: begin })
      expect([world.east.store.statements, world.vault.store.statements]).toEqual([
        [sql],
        Array(atDuckDb).fill(sql),
      ])
    })(),
  )

  it(
    'is broken by a failed statement, until its database takes another',
    script(async (world) => {
      const session = await world.write(WITH_DUCKDB)
      const codeOf = (...step: Parameters<Session['send']>) =>
        world.send(session, ...step).then(
          () => 'ok',
          ({ code }) => code as string,
        )
      expect([
        await codeOf('statement', 'west'),
        await codeOf('prepare'),
        await codeOf('begin'),
      ]).toEqual(['ERR_OPTION_INVALID', 'ERR_TRANSACTION_LOST', 'ERR_TRANSACTION_LOST'])
      expect([
        await codeOf('statement', 'east', FAILING_STATEMENT),
        await codeOf('statement', 'vault', 'SET x'),
      ]).toEqual(['ERR_SQL', 'ERR_TRANSACTION_ABORTED'])
      expect([
        await codeOf('statement', 'east', 'ROLLBACK TO s'),
        await codeOf('statement', 'vault', 'SET x'),
      ]).toEqual(['ok', 'ok'])
      world.east.failureRatio = 1
      await codeOf('statement', 'east')
      world.east.failureRatio = 0
      expect(await codeOf('statement', 'vault', 'SET x')).toBe('ok')
      await codeOf('statement', 'east', FAILING_STATEMENT)
      expect([await codeOf('commit'), world.committed, world.openBranches]).toEqual([
        'ERR_TRANSACTION_ABORTED',
        '',
        0,
      ])
    }),
  )

  it.each([
    ['its client leaves', /caller .* is gone/, 0],
    ['a branch is lost', /vault is gone/, 0],
    ['it is idle', /had no statement/, OPTIONS.transactionIdleMs],
    ['it is idle after an error', /had no statement/, OPTIONS.transactionIdleMs],
    ['it is idle from its begin', /had no statement/, OPTIONS.transactionIdleMs],
  ])('is rolled back when %s', (what, message, afterMs) =>
    script(async (world) => {
      const { scheduler, east, vault } = world
      const session = await (what.includes('begin')
        ? world.open(WITH_DUCKDB)
        : world.write(WITH_DUCKDB))
      if (afterMs > 0 && !what.includes('begin')) {
        await scheduler.pass(10_000)
        await Promise.allSettled([
          world.send(
            session,
            'statement',
            'east',
            what.includes('error') ? FAILING_STATEMENT : 'SELECT 1',
          ),
        ])
      }
      const startMs = scheduler.nowMs
      if (what.includes('leaves')) session.leave()
      if (what.includes('lost')) vault.node.process.isAlive = false
      await expect(world.at(world.west, () => readToEnd(session.begun.batches))).rejects.toThrow(
        message,
      )
      expect(Math.abs(scheduler.nowMs - startMs - afterMs)).toBeLessThan(1_000)
      await scheduler.pass(20)
      expect(east.node.service.open.size).toBe(0)
    })(),
  )

  it(
    'ends when the reader of its begin returns',
    script(async (world) => {
      const { begun } = await world.write(SERVERS)
      await world.at(world.west, async () => begun.batches[Symbol.asyncIterator]().return?.())
      expect([world.openBranches, world.committed]).toEqual([0, ''])
    }),
  )

  it(
    'belongs to its client, who may use only its own databases',
    script(async (world) => {
      const { across } = world.west.node.service
      await world.open(SERVERS)
      const context = { remote: { kind: 'local-client' }, signal: NEVER } as const
      expect(across.step(requestOf({}), { id: '1', step: 'commit' }, context)).toBeNull()
      const begin = requestOf({ parameters: ['east', null, 'west', null] })
      await expect(across.begin(begin, '1', context)).rejects.toMatchObject({
        code: 'ERR_PROTOCOL',
      })
      const rights = { name: 'user', databases: ['east'], isReadOnly: false } as never
      await expect(across.begin(begin, '9', { ...context, rights })).rejects.toMatchObject({
        code: 'ERR_FORBIDDEN',
      })
    }),
  )
})

describe('a commit', () => {
  it.each([
    ['ERR_SQL', 'ERR_SQL'],
    ['ERR_OVERLOADED', 'ERR_OVERLOADED'],
    ['ERR_QUERY_AMBIGUOUS', 'ERR_TRANSACTION_LOST'],
  ] as const)('whose prepare fails with %s is rolled back with %s', (thrown, code) =>
    script(async (world) => {
      const session = await world.write(['east', 'west', 'vault'])
      world.west.node.service.onStep = (step) => {
        if (step === 'prepare') throw new MeshError(thrown, 'no')
      }
      await expect(world.send(session, 'commit')).rejects.toMatchObject({
        code,
        message: text(/west could not prepare its branch: no$/),
      })
      await world.scheduler.pass(50)
      expect([world.committed, world.doubtsOf(1), world.openBranches, world.markers]).toEqual([
        '',
        [],
        0,
        ['abort 1'],
      ])
      expect([world.west.node.twoPhase.counters(), world.east.node.service.reported]).toMatchObject(
        [{ across: { rolledBack: 1 } }, ['east,,east']],
      )
      expect(world.west.node.service.reported).toEqual(['west,,west'])
    })(),
  )

  it(
    'is found at its site after a lost answer',
    script(async (world) => {
      const { vault } = world
      const session = await world.write(WITH_DUCKDB, { hints: { session: 's' } })
      vault.onStep = () =>
        (vault.failureRatio = vault.failureRatio === 0 && vault.store.committed.has(1) ? 1 : 0)
      world.scheduler.after(30, () => (vault.onStep = () => (vault.failureRatio = 0)))
      await world.send(session, 'commit')
      expect([world.committed, world.west.node.service.reported]).toEqual([
        'east,vault',
        ['vault,s,vault'],
      ])
    }),
  )

  it(
    'is unknown while its site is down, and then ends the same way everywhere',
    script(async (world) => {
      const { vault, west, scheduler } = world
      const session = await world.write(WITH_DUCKDB)
      vault.onStep = () => (vault.node.process.isAlive = !vault.store.committed.has(1))
      await expect(world.send(session, 'commit')).rejects.toMatchObject({
        code: 'ERR_QUERY_AMBIGUOUS',
        message: text(/^the outcome of transaction \w{12}-1 is unknown: vault does not/),
        details: { transaction: text(/-1$/) },
      })
      await scheduler.pass(1_000)
      expect([world.reasons, west.node.twoPhase.counters()]).toMatchObject([
        [text(/^vault has the decision and does not answer: vault does not/)],
        { across: { unknown: 1 } },
      ])
      vault.onStep = () => undefined
      vault.start()
      await scheduler.pass(1_000)
      expect([world.committed, world.east.node.twoPhase.counters()]).toMatchObject([
        'east,vault',
        { recovered: { committed: 1, rolledBack: 0 }, inDoubt: 0 },
      ])
      expect(world.logged(/east: recovery has finished/)).toBe(1)
    }),
  )

  it(
    'holds the reads of a branch that has yet to commit',
    script(async (world) => {
      const { east, west, scheduler } = world
      const session = await world.write(WITH_DUCKDB, { hints: { session: 's' } })
      east.node.service.onStep = (step) => (east.failureRatio = Number(step === 'commit'))
      const { header } = await world.send(session, 'commit')
      const visible = (fields: Partial<QueryRequest>, signal = NEVER) =>
        west.node.service.across.untilVisible(requestOf({ database: 'east', ...fields }), signal)
      const eventual = { consistency: 'eventual' } as const
      expect([readPositions(header)[0], world.logged(/has unfinished branches/)]).toEqual([
        ['east', null],
        1,
      ])
      for (const fields of [
        { database: 'vault' },
        { hints: eventual },
        { hints: { ...eventual, session: 'other' } },
      ])
        expect(visible(fields)).toBeNull()
      await expect(
        visible({ hints: { ...eventual, session: 's' } }, AbortSignal.abort('cancelled')),
      ).rejects.toBe('cancelled')
      for (const [timeoutMs, waitMs] of [
        [4_000, 2_000],
        [60_000, 10_000],
      ] as const) {
        const startMs = scheduler.nowMs
        await expect(world.at(west, async () => visible({ timeoutMs }))).rejects.toMatchObject({
          code: 'ERR_TOO_STALE',
          details: { database: 'east', started: 'no' },
        })
        expect(scheduler.nowMs - startMs).toBeCloseTo(waitMs, -3)
      }
      await expect(world.open(SERVERS)).rejects.toMatchObject({ code: 'ERR_TOO_STALE' })
      const waiting = visible({})
      await east.node.twoPhase.stop()
      east.failureRatio = 0
      east.start()
      await world.at(west, async () => waiting)
      expect([world.committed, visible({})]).toEqual(['east,vault', null])
      expect(west.node.service.reported).toEqual(
        expect.arrayContaining(['east,s,east', 'east,s,end of east']),
      )
    }),
  )

  it.each([[WITH_DUCKDB], [SERVERS]])('in %j fails after recovery has aborted it', (databases) =>
    script(async (world) => {
      await world.commit(databases)
      const session = await world.write(databases)
      const key = [
        ...world.cluster.coordination.values(`${DECISIONS_PREFIX}west`),
        ...(world.vault.store.rows?.values() ?? []),
      ].at(-1)
      if (databases === SERVERS)
        world.cluster.coordination.change(
          { key: key?.key ?? '', value: null, ifVersion: null },
          world.east.node.process,
        )
      else
        await world.call(world.vault, 'settle', {
          ...key,
          decider: 'vault',
          identity: world.vault.store.rows?.get('')?.value,
        })
      await expect(world.send(session, 'commit')).rejects.toMatchObject({
        code: databases === SERVERS ? 'ERR_QUERY_AMBIGUOUS' : 'ERR_TRANSACTION_CONFLICT',
      })
      await world.commit(databases)
    })(),
  )

  it(
    'makes a new register when the file has lost the offered one',
    script(async (world) => {
      await world.commit(WITH_DUCKDB)
      world.vault.store.rows = null
      world.vault.store.updates.clear()
      await world.commit(WITH_DUCKDB)
      expect(world.markers).toEqual(['commit 1 east=east'])
    }),
  )
})

describe('recovery', () => {
  it.each([
    [WITH_DUCKDB, 'east', 'prepare', ''],
    [WITH_DUCKDB, 'vault', 'commit', 'east,vault'],
    [SERVERS, 'east', 'prepare', ''],
  ])(
    'finishes %j when the coordinator ends as %s gets its %s',
    (databases, name, step, committed) =>
      script(async (world) => {
        await world.loseCoordinator(databases, world.host(name), step)
        await world.scheduler.pass(5_000)
        const recovered = {
          committed: Number(committed !== ''),
          rolledBack: Number(committed === ''),
        }
        expect([
          world.committed,
          world.east.store.prepared.size,
          world.east.node.twoPhase.counters(),
        ]).toMatchObject([committed, 0, { recovered }])
        world.west.start()
        await world.scheduler.pass(2.2 * SWEEP_MS)
        expect([world.markers, world.doubtsOf(1)]).toEqual([[], []])
      })(),
  )

  it(
    'keeps a commit marker while a database is silent or has the branch',
    script(async (world) => {
      const { east, scheduler } = world
      await east.node.twoPhase.stop()
      await world.loseCoordinator(WITH_DUCKDB, world.vault, 'commit')
      await scheduler.pass(3 * SWEEP_MS)
      expect([world.markers, world.doubtsOf(1)]).toEqual([['commit 1 east=east'], ['east']])
      east.start()
      Object.assign(east.node.engine.prepared ?? {}, {
        finish: () => Promise.reject(new Error('busy')),
      })
      await scheduler.pass(2 * SWEEP_MS)
      expect([world.markers.length, world.reasons]).toEqual([
        1,
        ['the server did not finish it: busy'],
      ])
    }),
  )

  it(
    'scans only a primary that is ready and can prepare',
    script(async (world) => {
      const { east, scheduler } = world
      const { engine } = east.node
      const { identify } = engine.prepared ?? {}
      const obstacles = [
        [engine, { isReady: () => false }],
        [engine, { isReady: () => true, role: 'replica' }],
        [engine.prepared, { identify: () => Promise.resolve({ isEnabled: false }) }],
        [engine, { role: 'primary' }],
      ] as const
      east.store.prepared.set(NAME, { transfer: 1, sinceWallMs: 0 })
      for (const [part, fields] of obstacles) {
        Object.assign(part ?? {}, fields)
        await scheduler.pass(2_000)
        expect(world.reasons).toEqual([])
      }
      Object.assign(engine.prepared ?? {}, { identify })
      await scheduler.pass(2_000)
      expect(world.reasons).toEqual([])
      ;(await east.node.twoPhase.load()).recoveries.wake()
      await scheduler.pass(1_000)
      expect(world.reasons).toEqual(['vault was replaced, and the decision may be lost'])
    }),
  )

  it(
    'shows a young transaction only if something hinders it, and the oldest first',
    script(async (world) => {
      const { east, west, vault, scheduler } = world
      const session = await world.write(WITH_DUCKDB)
      vault.node.process.frozenUntilMs = scheduler.nowMs + 2_900
      world.cluster.runAt(west.node.process, () => session.send('commit'))
      await scheduler.pass(900)
      expect([world.reasons, (await world.list()).transactions]).toEqual([[], []])
      await scheduler.pass(500)
      expect(world.reasons).toEqual(['its coordinator or recovery is at work'])
      const [{ id = '' } = {}] = (await world.list()).transactions
      await expect(world.resolve(id, 'abort')).rejects.toThrow('is committing it')
      east.store.prepared.set(NAME, {
        transfer: 2,
        sinceWallMs: east.node.process.wallMs() - 60_000,
      })
      await scheduler.pass(300)
      expect(east.node.twoPhase.doubts()).toMatchObject([
        { database: 'east', count: 2, ageMs: expect.closeTo(60_300, -3) as unknown },
      ])
      expect([
        east.node.twoPhase.counters(),
        (await world.list()).transactions.map((one) => one.id),
      ]).toMatchObject([{ inDoubt: 2 }, [`${ID}-1`, id]])
    }),
  )
})

describe('an operator', () => {
  it.each([
    ['replaced', /^vault was replaced/],
    ['restored', /^vault has gone back/],
  ] as const)('resolves what a %s site has forgotten', (how, reason) =>
    script(async (world) => {
      const { east, vault, scheduler } = world
      for (const foreign of ['other', NAME.replace('west', 'north')])
        east.store.prepared.set(foreign, { transfer: 2, sinceWallMs: 0 })
      await world.loseCoordinator(WITH_DUCKDB, vault, 'commit')
      await scheduler.pass(20)
      vault.store.damage(how)
      await scheduler.pass(5_000)
      const { transactions, unreachable } = await world.list()
      expect(transactions).toMatchObject([
        {
          coordinator: 'west',
          decider: 'vault',
          parts: [{ database: 'east', node: 'east', reason: text(reason) }],
        },
      ])
      expect(unreachable).toEqual([{ database: 'west', reason: 'west does not answer' }])
      await expect(world.resolve('other', 'commit')).rejects.toMatchObject({
        code: 'ERR_OPTION_INVALID',
        nextStep: text(/^List them/),
      })
      expect(await world.resolve(transactions[0]?.id ?? '', 'commit')).toEqual({
        finished: ['east'],
      })
      expect([world.committed, world.logged(/an operator has resolved/)]).toEqual(['east,vault', 1])
    })(),
  )

  it.each([
    [WITH_DUCKDB, 'vault', 'commit', 'abort', /was committed/],
    [SERVERS, 'east', 'prepare', 'commit', /was rolled back/],
  ] as const)('cannot overrule the site of %j', (databases, name, step, outcome, message) =>
    script(async (world) => {
      const { east, scheduler } = world
      const prepared = east.node.engine.prepared ?? {}
      const { finish } = prepared as { finish: unknown }
      Object.assign(prepared, { finish: () => Promise.reject(new Error('busy')) })
      await world.loseCoordinator(databases, world.host(name), step)
      await scheduler.pass(5_000)
      const [{ id = '', decider = '' } = {}] = (await world.list()).transactions
      expect(decider).toBe(databases === SERVERS ? null : 'vault')
      await expect(world.resolve(id, outcome)).rejects.toThrow(message)
      Object.assign(prepared, { finish })
      expect(await world.resolve(id, outcome === 'commit' ? 'abort' : 'commit')).toEqual({
        finished: ['east'],
      })
    })(),
  )
})

describe('a request of a peer', () => {
  const finish = { database: 'east', name: NAME, outcome: 'abort', store: null }

  it(
    'is checked field by field',
    script(async (world) => {
      const malformed: Array<readonly [string, unknown]> = [
        ['toString', 'east'],
        ['list', '!'],
        ['doubts', null],
        ['holds', { key: 'k' }],
        ['holds', { version: 1 }],
        ['settle', null],
        ...[{ decider: 1 }, { version: '1' }, { key: 'k' }].map(
          (fields) => ['settle', { ...REGISTER, ...fields }] as const,
        ),
        ...[
          { database: '!' },
          { name: [NAME] },
          { name: 'other' },
          { outcome: 'other' },
          { store: 1 },
        ].map((fields) => ['finish', { ...finish, ...fields }] as const),
      ]
      for (const [name, asked] of malformed)
        await expect(world.call(world.east, name, asked)).rejects.toMatchObject({
          code: 'ERR_PROTOCOL',
        })
      await expect(world.call(world.east, ['list'] as never, 'east')).rejects.toMatchObject({
        code: 'ERR_PROTOCOL',
      })
    }),
  )

  it(
    'needs the right of its kind',
    script(async (world) => {
      const { denied } = world.east.node.membership
      const codes = async (): Promise<unknown[]> => {
        const found = []
        for (const [name, asked] of [
          ['holds', REGISTER],
          ['list', 'east'],
          ['finish', finish],
        ] as const)
          found.push(
            await world.call(world.east, name, asked).then(
              () => 'ok',
              ({ code }) => code as string,
            ),
          )
        return found
      }
      denied.add('writes')
      expect(await codes()).toEqual(['ok', 'ok', 'ERR_FORBIDDEN'])
      denied.add('queries')
      expect(await codes()).toEqual(['ok', 'ERR_FORBIDDEN', 'ERR_FORBIDDEN'])
    }),
  )

  it(
    'is answered only by the primary of its database',
    script(async (world) => {
      const { east, vault } = world
      const notPrimary = { code: 'ERR_NOT_PRIMARY' }
      await expect(world.call(east, 'finish', { ...finish, store: 'other' })).rejects.toMatchObject(
        { code: 'ERR_NOT_SERVING' },
      )
      for (const decider of ['east', 'vault'])
        await expect(world.call(east, 'settle', { ...REGISTER, decider })).rejects.toMatchObject(
          notPrimary,
        )
      for (const database of ['east', 'vault'])
        await expect(world.call(vault, 'list', database)).rejects.toMatchObject(notPrimary)
      for (const { node } of [east, vault]) Object.assign(node.engine, { role: 'replica' })
      await expect(world.call(east, 'list', 'east')).rejects.toMatchObject(notPrimary)
      await expect(world.call(vault, 'settle', REGISTER)).rejects.toMatchObject(notPrimary)
    }),
  )

  it(
    'to prepare or commit a branch needs a name or a marker',
    script(async (world) => {
      for (const { node, store } of [world.east, world.vault]) {
        const begin = () =>
          node.service.across.beginBranch(node.engine, requestOf({ database: store.name }), {
            access: 'write',
            signal: NEVER,
          })
        const branch = await world.at(world.host(store.name), begin)
        for (const wrong of ['other', 'commit 9'])
          await expect(branch.prepare(wrong)).rejects.toMatchObject({ code: 'ERR_PROTOCOL' })
        if (store.name === 'vault')
          await expect(branch.commit()).rejects.toMatchObject({ code: 'ERR_PROTOCOL' })
      }
    }),
  )
})

describe('a coordinator', () => {
  it(
    'begins few transactions of one list of databases at a time',
    script(async (world) => {
      const { west, vault, scheduler } = world
      vault.node.process.frozenUntilMs = scheduler.nowMs + 300
      for (const databases of [WITH_DUCKDB, ['east', 'west', 'vault']])
        for (let count = 0; count < 6; count++)
          world.cluster.runAt(west.node.process, () => world.begin(west.node, databases))
      await scheduler.pass(100)
      expect([world.east.node.service.open.size, west.node.service.open.size]).toEqual([6, 2])
    }),
  )

  it(
    'counts no running statement as idle time, and forgets a transaction at its end',
    script(async (world) => {
      const { east, west, scheduler } = world
      const session = await world.write(SERVERS)
      await scheduler.pass(OPTIONS.transactionIdleMs - 1_500)
      east.node.process.frozenUntilMs = scheduler.nowMs + 2_500
      await world.send(session, 'statement', 'east', 'SELECT 1')
      await world.send(session, 'rollback')
      await world.at(west, () => readToEnd(session.begun.batches))
      const context = { remote: { kind: 'local-client' }, signal: NEVER } as const
      const { batches } = await world.at(west, () =>
        west.node.service.across.begin(
          requestOf({ parameters: ['east', null, 'west', null] }),
          '1',
          context,
        ),
      )
      expect(
        await world.at(west, async () => batches[Symbol.asyncIterator]().return?.()),
      ).toMatchObject({ done: true })
    }),
  )

  it(
    'makes new registers in a group that is founded anew',
    script(async (world) => {
      await world.commit(SERVERS)
      world.cluster.coordination.groupId = 'other'
      await world.commit(SERVERS)
      expect(world.markers).toHaveLength(2)
    }),
  )

  it(
    'forgets its free registers when the log has refused one',
    script(async (world) => {
      const { coordination } = world.cluster
      const sessions = [await world.write(SERVERS), await world.write(SERVERS)]
      for (const session of sessions) await world.send(session, 'commit')
      for (const { key } of coordination.values(`${DECISIONS_PREFIX}west`))
        coordination.change({ key, value: null, ifVersion: null }, world.east.node.process)
      await expect(world.commit(SERVERS)).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
      await world.commit(SERVERS)
    }),
  )

  it.each([
    ['ERR_SQL', 'ERR_SQL'],
    ['ERR_QUERY_AMBIGUOUS', 'ERR_QUERY_AMBIGUOUS'],
  ] as const)('whose register has moved on after %s answers %s', (thrown, code) =>
    script(async (world) => {
      const { store, node } = world.vault
      const session = await world.write(WITH_DUCKDB)
      node.service.onStep = (step) => {
        if (step !== 'commit') return
        store.rows = new Map(
          [...(store.rows ?? [])].map(([key, row]) => [key, { ...row, version: 9 }]),
        )
        throw new MeshError(thrown, 'no')
      }
      await expect(world.send(session, 'commit')).rejects.toMatchObject({ code })
    })(),
  )

  it(
    'asks nothing more once it has stopped',
    script(async (world) => {
      const { east, west, scheduler } = world
      const session = await world.write(SERVERS)
      east.node.service.onStep = (step) => (east.failureRatio = Number(step === 'commit'))
      await world.send(session, 'commit')
      await world.open(['west', 'vault'])
      for (const { node } of world.hosts) await node.twoPhase.stop()
      await scheduler.pass(1_000)
      const [steps, { markers }] = [vi.fn(), world]
      for (const host of world.hosts) host.onStep = steps
      await scheduler.pass(4 * SWEEP_MS)
      expect([steps.mock.calls.length, world.markers, west.node.service.open.size]).toEqual([
        0,
        markers,
        1,
      ])
    }),
  )
})

describe('a participant', () => {
  it(
    'names the replicas that could be promoted to its engine, and begins a branch there',
    script(async (world) => {
      const { east, west, vault, scheduler } = world
      const offer = (role: 'replica' | 'primary') => ({
        databases: [{ name: 'east', role, engine: 'postgres' }],
      })
      west.node.membership.plane.driver.updateSelf(offer('replica'))
      vault.node.membership.plane.driver.updateSelf(offer('primary'))
      await scheduler.pass(10)
      const { engine, service } = east.node
      const transaction = { rollback: vi.fn(), position: () => 'here' }
      const [partRefusal, begin] = [
        vi.spyOn(engine, 'partRefusal'),
        vi.spyOn(engine, 'begin').mockResolvedValue(transaction as never),
      ]
      const branch = await world.at(east, () =>
        service.across.beginBranch(engine, requestOf({}), { access: 'write', signal: NEVER }),
      )
      await expect(branch.prepare(NAME)).rejects.toMatchObject({ code: 'ERR_PROTOCOL' })
      await branch.rollback()
      expect([
        partRefusal.mock.calls,
        begin.mock.calls,
        transaction.rollback.mock.calls,
        branch.position?.(),
      ]).toMatchObject([[[['west']]], [[{ isPart: true }]], [[]], 'here'])
    }),
  )

  it(
    'has nothing to show before its first use, and recovers a database that is added later',
    script(async (world) => {
      const { east, vault, scheduler } = world
      const { across } = vault.node.service
      expect([
        vault.node.twoPhase.doubts(),
        across.untilVisible(requestOf({}), NEVER),
        across.step(requestOf({}), { id: '1', step: 'commit' }, {} as never),
      ]).toEqual([[], null, null])
      const { databases, engine, twoPhase } = east.node
      east.store.prepared.set(NAME, { transfer: 1, sinceWallMs: 0 })
      await scheduler.pass(2_000)
      databases.handleRemoved(engine)
      await scheduler.pass(1_000)
      east.onStep = vi.fn()
      await scheduler.pass(3_000)
      expect([twoPhase.doubts(), vi.mocked(east.onStep).mock.calls]).toEqual([[], []])
      vault.node.databases.handleAdded(
        east.store.engineAt(vault.node.process, (work) => Promise.resolve().then(work)),
      )
      await scheduler.pass(1_000)
      expect(vault.node.twoPhase.doubts()).toMatchObject([{ database: 'east', count: 1 }])
    }),
  )

  it(
    'knows the transactions of its mesh by their coordinator, or by any of its keys',
    script(async (world) => {
      const { east, scheduler } = world
      east.node.membership.fingerprints.push('new', 'old')
      for (const [peerId, key] of [
        ['east', 'other'],
        ['gone', 'new'],
        ['gone', 'old'],
        ['gone', 'other'],
      ] as const) {
        const mesh = createHash('sha256')
          .update(`${OPTIONS.cluster}/${key}`)
          .digest('hex')
          .slice(0, 12)
        east.store.prepared.set(
          writeName({ mesh, register: { ...REGISTER, key: `${peerId}.${ID}` }, branch: 0 }),
          { transfer: 1, sinceWallMs: 0 },
        )
      }
      await scheduler.pass(2_000)
      expect(east.node.twoPhase.doubts()).toMatchObject([{ count: 3 }])
    }),
  )

  it(
    'leaves a slow coordinator its time, and shows at once what hinders each transaction',
    script(async (world) => {
      const { east, west, vault, cluster, scheduler } = world
      const session = await world.write(WITH_DUCKDB)
      vault.node.process.frozenUntilMs = scheduler.nowMs + 2_500
      await world.send(session, 'commit')
      const { recoveries } = await east.node.twoPhase.load()
      cluster.coordination.voters = 0
      const failure = new MeshError('ERR_NO_COORDINATION', 'no quorum')
      vi.spyOn(cluster.coordination, 'values').mockImplementation(() => {
        throw failure
      })
      for (const decider of ['vault', ''])
        east.store.prepared.set(
          writeName({
            mesh: ID,
            register: { ...REGISTER, decider, version: 7 + decider.length },
            branch: 0,
          }),
          { transfer: 2, sinceWallMs: west.node.process.wallMs() },
        )
      recoveries.wake()
      await scheduler.pass(400)
      expect([world.committed, east.node.twoPhase.doubts()]).toMatchObject([
        'east,vault',
        [{ count: 2 }],
      ])
      expect((await world.list()).transactions.flatMap(({ parts }) => parts)).toMatchObject([
        { locks: ['accounts'], reason: text(/^vault was replaced/) },
        { reason: 'the coordination log has the decision and does not answer: no quorum' },
      ])
    }),
  )

  it(
    'lets an operator decide for a site that is gone',
    script(async (world) => {
      const { east, vault, scheduler } = world
      vault.node.process.isAlive = false
      east.store.prepared.set(NAME, { transfer: 1, sinceWallMs: 0 })
      expect((await world.list()).transactions).toMatchObject([
        { parts: [{ reason: 'its coordinator or recovery is at work' }] },
      ])
      await scheduler.pass(2_000)
      expect([await world.resolve(`${ID}-1`, 'commit'), world.committed]).toEqual([
        { finished: ['east'] },
        'east',
      ])
    }),
  )

  it(
    'counts no transaction that another has finished',
    script(async (world) => {
      const { east, scheduler } = world
      const prepared = east.node.engine.prepared as PreparedTransactions
      const { finish } = prepared
      vi.spyOn(prepared, 'finish').mockImplementation(async (...given) => !(await finish(...given)))
      await world.loseCoordinator(WITH_DUCKDB, east, 'prepare')
      await scheduler.pass(5_000)
      expect([east.store.prepared.size, east.node.twoPhase.counters()]).toMatchObject([
        0,
        { recovered: { rolledBack: 0 } },
      ])
    }),
  )
})

describe('a sweep', () => {
  it(
    'begins when a restarted site is asked, and is repeated after a failure',
    script(async (world) => {
      const { vault, west, scheduler } = world
      await world.commit(WITH_DUCKDB)
      for (const host of [vault, west]) {
        host.node.process.isAlive = false
        host.start()
      }
      await scheduler.pass(100)
      await world.call(vault, 'settle', REGISTER)
      vault.failureRatio = 1
      await scheduler.pass(1.1 * SWEEP_MS)
      vault.failureRatio = 0
      await scheduler.pass(2.1 * SWEEP_MS)
      expect(world.markers).toEqual([])
    }),
  )

  it(
    'leaves a database alone whose writes have moved',
    script(async (world) => {
      const { vault, scheduler } = world
      await world.commit(WITH_DUCKDB)
      Object.assign(vault.node.engine, { role: 'replica' })
      await scheduler.pass(1.1 * SWEEP_MS)
      Object.assign(vault.node.engine, { role: 'primary' })
      await scheduler.pass(3 * SWEEP_MS)
      expect(world.markers).toHaveLength(1)
    }),
  )
})
