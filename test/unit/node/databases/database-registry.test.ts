import { describe, expect, it } from 'vitest'
import type { ConfigTree } from '../../../../src/node/config/config-file.ts'
import { abandonedWork } from '../../../../src/base/process/abandoned-work.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import {
  DatabaseRegistry,
  type DatabaseRegistryDeps,
} from '../../../../src/node/databases/database-registry.ts'
import { EngineUses } from '../../../../src/databases/local/uses.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import type { RegistryProgress } from '../../../../src/node/databases/views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { collect } from '../../../support/collect.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'

function setUp({
  inFile = ['users'],
  overridden = false,
  isProgram = false,
  opens = true,
  opening,
  isReadOnly = false,
}: {
  readonly isReadOnly?: boolean
  readonly opening?: () => Promise<void>
  readonly inFile?: readonly string[]
  readonly overridden?: boolean
  readonly isProgram?: boolean
  readonly opens?: boolean
} = {}) {
  const calls: string[] = []
  const closed: string[] = []
  const slowLimits = new Map<string, object>()
  const engine = (database: string): QueryEngine =>
    fakeEngine({
      database,
      close: () => {
        closed.push(database)
        return Promise.resolve()
      },
    })
  const file = new Set(inFile)
  const engines = new Map([
    ['users', engine('users')],
    ['reedbase', { ...engine('reedbase'), isPrivate: true }],
  ])
  const uses = new EngineUses()
  const clock = new VirtualClock()
  const users = {
    name: 'users',
    path: '/srv/users',
    role: 'replica' as const,
    threads: null,
    memoryBytes: null,
    strategy: null,
    tables: {},
    serveStaleMs: null,
    thresholds: {},
    slowQueries: { afterMs: 5_000 },
  }
  const parts: DatabaseRegistryDeps = {
    options: {
      databases: [users],
      role: 'auto',
      dataDir: '/data',
      drainMs: 10_000,
      cpuThresholdPercent: 80,
      memoryThresholdPercent: 90,
      overloadLeaveMarginPercent: 5,
    },
    engines,
    uses,
    clock,
    log: createRecordingLog(),
    owners: {
      handleAdded: ({ database }) => {
        calls.push(`+${database}`)
      },
      handleRemoved: ({ database }) => {
        calls.push(`-${database}`)
      },
    },
    routing: {
      adopt: (name, { thresholds }) => {
        calls.push(`adopt ${name} ${JSON.stringify(thresholds)}`)
      },
      forget: (name) => {
        calls.push(`forget ${name}`)
      },
    },
    open: async ({ name }) => (
      await opening?.(),
      opens
        ? Promise.resolve(engine(name))
        : Promise.reject(new MeshError('ERR_DATABASE_PATH', 'nothing is there'))
    ),
    slowQueries: {
      setLimits: (name, limits) => {
        slowLimits.set(name, limits)
      },
    },
    takeover: { check: () => undefined, untilVoters: () => Promise.resolve() },
    forgetResults: (name) => {
      calls.push(`results ${name}`)
    },
    config: isProgram
      ? null
      : {
          path: '/etc/reedbase.yaml',
          change: async (edit, apply) => {
            if (isReadOnly) throw new MeshError('ERR_CONFIG_FILE', 'it is read-only')
            const before = [...file]
            edit({
              has: ([, name = '']: readonly string[]) => file.has(name),
              set: ([, name = '']: readonly string[], value: unknown) => {
                if (value === null) file.delete(name)
                else file.add(name)
              },
            } as unknown as ConfigTree)
            try {
              return await apply()
            } catch (error) {
              file.clear()
              for (const name of before) file.add(name)
              throw error
            }
          },
        },
    nextStart: {
      register: (name) => Promise.resolve(overridden ? [`--db sets ${name}`] : []),
      unregister: () => Promise.resolve([]),
    },
    nodeName: () => 'local1',
    isDraining: () => false,
    databases: () => [
      {
        differences: [],
        name: 'users',
        path: null,
        copies: [
          {
            peerId: 'b',
            node: 'remote1',
            isLocal: false,
            role: 'replica',
            engine: 'test',
            ready: true,
          },
        ],
      },
    ],
  }
  const registry = new DatabaseRegistry(parts)
  const unregister = async (
    name: string,
    options: { readonly save?: boolean; readonly force?: boolean } = {},
  ): Promise<RegistryProgress[]> =>
    await collect(registry.unregister({ name, save: true, force: false, ...options }))
  return { registry, unregister, engines, uses, clock, calls, closed, file, slowLimits }
}

const orders = {
  name: 'orders',
  entry: { path: '/srv/orders', cpuThreshold: 70, slowAfter: '5s' },
  save: true,
}

describe('register', () => {
  it('saves and opens a database before it announces it', async () => {
    const { registry, engines, calls, file, slowLimits } = setUp()
    expect(await registry.register(orders)).toEqual({
      name: 'orders',
      node: 'local1',
      otherNodes: [],
      ended: 0,
      file: '/etc/reedbase.yaml',
      isSaved: true,
      notes: [],
      database: { path: '/srv/orders', role: 'replica', engine: 'test', ready: true },
    })
    expect(calls).toEqual(['adopt orders {"cpuPercent":70}', 'results orders', '+orders'])
    expect(slowLimits).toEqual(new Map([['orders', { afterMs: 5_000 }]]))
    expect([[...engines.keys()], [...file], registry.list().map(({ name }) => name)]).toEqual([
      ['users', 'reedbase', 'orders'],
      ['users', 'orders'],
      ['users', 'orders'],
    ])
  })

  it('changes nothing when the engine does not open', async () => {
    const { registry, engines, calls, file } = setUp({ opens: false })
    await expect(registry.register(orders)).rejects.toMatchObject({ code: 'ERR_DATABASE_PATH' })
    expect([calls, [...file], engines.has('orders'), registry.get('orders')]).toEqual([
      [],
      ['users'],
      false,
      undefined,
    ])
  })

  it('times out after a minute without saving, and closes an engine that opens later', async () => {
    const barrier = Promise.withResolvers<void>()
    const { registry, clock, engines, calls, closed, file } = setUp({
      opening: () => barrier.promise,
    })
    const outcome = registry.register(orders).catch((error: unknown) => error)
    await clock.pass(59_999)
    expect([...file]).toEqual(['users'])
    await clock.pass(1)
    expect(await outcome).toMatchObject({
      code: 'ERR_DATABASE_PATH',
      message: 'Database orders did not open within 60 s.',
      nextStep: expect.stringContaining('cat') as string,
    })
    expect([calls, [...file], engines.has('orders'), closed, abandonedWork()]).toEqual([
      [],
      ['users'],
      false,
      [],
      1,
    ])
    barrier.resolve()
    await clock.pass(0)
    expect([closed, abandonedWork(), clock.pending]).toEqual([['orders'], 0, 0])
  })

  it('allows other configuration changes meanwhile, and changes nothing when its caller disconnects', async () => {
    const barrier = Promise.withResolvers<void>()
    const { registry, unregister, clock, file, calls } = setUp({ opening: () => barrier.promise })
    const caller = new AbortController()
    const outcome = registry.register(orders, caller.signal).catch((error: unknown) => error)
    const gone = unregister('users')
    await clock.pass(0)
    expect([...file]).toEqual([])
    caller.abort(new Error('gone'))
    expect(await outcome).toMatchObject({ message: 'gone' })
    await clock.pass(500)
    await gone
    barrier.resolve()
    await clock.pass(0)
    expect([[...file], calls.includes('+orders'), registry.get('orders')]).toEqual([
      [],
      false,
      undefined,
    ])
  })

  it('refuses a fifth database while four hang, and cancels them when the node stops', async () => {
    const barrier = Promise.withResolvers<void>()
    const { registry, clock } = setUp({ opening: () => barrier.promise })
    const caller = new AbortController()
    const hung = ['a', 'b', 'c'].map((name) =>
      registry.register({ ...orders, name }, caller.signal).catch(() => 'gone'),
    )
    const stopped = registry.register({ ...orders, name: 'd' }).catch((error: unknown) => error)
    caller.abort()
    expect(await Promise.all(hung)).toEqual(['gone', 'gone', 'gone'])
    await registry.stop()
    expect(await stopped).toMatchObject({ code: 'ERR_DRAINING' })
    await expect(setUp().registry.register(orders)).rejects.toMatchObject({
      code: 'ERR_DATABASE_PATH',
      message: expect.stringContaining('still have not answered') as string,
    })
    barrier.resolve()
    await clock.pass(0)
    expect(abandonedWork()).toBe(0)
  })

  it('closes the engine when the file cannot be changed', async () => {
    const { registry, closed, engines } = setUp({ isReadOnly: true })
    await expect(registry.register(orders)).rejects.toMatchObject({ code: 'ERR_CONFIG_FILE' })
    expect([closed, engines.has('orders')]).toEqual([['orders'], false])
  })

  it('names settings that will override the file at the next start', async () => {
    expect((await setUp({ overridden: true }).registry.register(orders)).notes).toEqual([
      '--db sets orders',
    ])
    expect((await setUp().registry.register({ ...orders, save: false })).notes).toEqual([
      '/etc/reedbase.yaml is unchanged and applies at the next start.',
    ])
    expect(await setUp({ isProgram: true }).registry.register(orders)).toMatchObject({
      isSaved: false,
      file: null,
      notes: ['A program gave this node its options: the change is lost when the node stops.'],
    })
  })

  it.each([
    ['a name that is served', { ...orders, name: 'users' }, 'ERR_DATABASE_IN_USE'],
    ['the name of the mesh itself', { ...orders, name: 'reedbase' }, 'ERR_OPTION_INVALID'],
    ['a name that is none', { ...orders, name: 'a b' }, 'ERR_OPTION_INVALID'],
    [
      'a URL with a password',
      { ...orders, entry: { path: 'postgres://app:secret@db1/orders' } },
      'ERR_OPTION_INVALID',
    ],
    [
      'a URL in capitals with a password',
      { ...orders, entry: { path: 'POSTGRES://app:secret@db1/orders' } },
      'ERR_OPTION_INVALID',
    ],
    [
      'a URL for a name',
      { ...orders, name: 'postgres://app:secret@db1/orders' },
      'ERR_OPTION_INVALID',
    ],
    [
      'an unknown setting',
      { ...orders, entry: { path: '/srv/orders', colour: 'red' } },
      'ERR_OPTION_UNKNOWN',
    ],
    [
      'thresholds that the margin leaves no room',
      { ...orders, entry: { path: '/srv/orders', cpuThreshold: 4, overloadLeaveMargin: 6 } },
      'ERR_OPTION_INVALID',
    ],
  ])('refuses %s before it writes anything', async (_what, request, code) => {
    const { registry, calls, file } = setUp()
    const error: unknown = await registry.register(request).catch((reason: unknown) => reason)
    expect(error).toMatchObject({ code })
    expect((error as Error).message).not.toContain('secret')
    expect([calls, [...file]]).toEqual([[], ['users']])
  })
})

describe('unregister', () => {
  it('withdraws the database, waits for running queries and then closes the engine', async () => {
    const { unregister, uses, clock, calls, closed, engines, file } = setUp()
    uses.handleStart('users', 'queries')
    const progress = unregister('users')
    await clock.pass(0)
    expect([calls, closed, engines.has('users'), [...file]]).toEqual([
      ['-users', 'results users', 'forget users'],
      [],
      false,
      [],
    ])
    await clock.pass(500)
    uses.handleEnd('users', 'queries')
    await clock.pass(0)
    expect(closed).toEqual(['users'])
    const events = await progress
    expect(events.at(0)).toEqual({ kind: 'draining', running: 1, leftMs: 10_000 })
    expect(events.at(-1)).toMatchObject({
      kind: 'done',
      view: {
        name: 'users',
        database: null,
        otherNodes: ['remote1'],
        ended: 0,
        isSaved: true,
        notes: [],
      },
    })
  })

  it('cancels and counts queries that exceed the time limit', async () => {
    const { unregister, uses, clock, closed } = setUp()
    uses.handleStart('users', 'queries')
    const progress = unregister('users')
    await clock.pass(0)
    await clock.pass(9_999)
    expect(closed).toEqual([])
    await clock.pass(1)
    expect(closed).toEqual(['users'])
    expect((await progress).at(-1)).toMatchObject({ view: { ended: 1 } })
  })

  it('continues when its caller disconnects, and reserves the name meanwhile', async () => {
    const { registry, uses, clock, closed } = setUp()
    uses.handleStart('users', 'queries')
    const events = registry.unregister({ name: 'users', save: true, force: false })
    expect((await events.next()).value).toMatchObject({ kind: 'draining' })
    await events.return()
    await expect(registry.register({ ...orders, name: 'users' })).rejects.toMatchObject({
      code: 'ERR_DATABASE_IN_USE',
      message: 'users is being closed right now',
    })
    uses.handleEnd('users', 'queries')
    await clock.pass(0)
    expect(closed).toEqual(['users'])
    expect(await registry.register({ ...orders, name: 'users' })).toMatchObject({ name: 'users' })
  })

  it('is refused while transactions are open, unless forced', async () => {
    const { unregister, uses, calls, file, clock } = setUp()
    uses.handleStart('users', 'transactions')
    await expect(unregister('users')).rejects.toMatchObject({
      code: 'ERR_DATABASE_IN_USE',
      message: '1 transaction is open on users',
    })
    expect([calls, [...file]]).toEqual([[], ['users']])
    const forced = unregister('users', { force: true })
    await clock.pass(0)
    uses.handleEnd('users', 'transactions')
    await clock.pass(500)
    expect((await forced).at(-1)).toMatchObject({ view: { ended: 0 } })
  })

  it('removes a database that is only in the file', async () => {
    const { unregister, file, calls } = setUp({ inFile: ['users', 'orders'] })
    expect(await unregister('orders')).toMatchObject([
      { kind: 'done', view: { name: 'orders', isSaved: true } },
    ])
    expect([[...file], calls]).toEqual([['users'], []])
  })

  it.each([
    ['nobody serves', 'orders', 'ERR_DATABASE_UNKNOWN'],
    ['is of the node itself', 'reedbase', 'ERR_OPTION_INVALID'],
  ])('refuses what %s', async (_what, name, code) => {
    const { unregister, calls } = setUp()
    await expect(unregister(name)).rejects.toMatchObject({ code })
    expect(calls).toEqual([])
  })

  it('closes the engine at once when the node stops', async () => {
    const { registry, uses, closed } = setUp()
    uses.handleStart('users', 'queries')
    const events = registry.unregister({ name: 'users', save: false, force: false })
    await events.next()
    await registry.stop()
    expect(closed).toEqual(['users'])
  })
})
