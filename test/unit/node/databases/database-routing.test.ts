import { describe, expect, it } from 'vitest'
import type { ConfigTree } from '../../../../src/node/config/config-file.ts'
import { PeerLatencies } from '../../../../src/mesh/latency/core/peer-latencies.ts'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { DatabaseStrategies } from '../../../../src/queries/routing/database-strategies.ts'
import type { DatabaseOptions } from '../../../../src/databases/options.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { DatabaseRouting, entryOf } from '../../../../src/node/databases/database-routing.ts'
import { servedNodes } from '../../../../src/queries/routing/served-nodes.ts'
import type { NodesView, NodeView } from '../../../../src/databases/views.ts'
import { createRecordingLog } from '../../../support/log.ts'

const users: DatabaseOptions = {
  name: 'users',
  path: '/srv/users',
  role: 'primary',
  threads: 2,
  memoryBytes: 1e9,
  strategy: null,
  tables: {},
  serveStaleMs: null,
  thresholds: { cpuPercent: 70 },
  slowQueries: {},
}
const node = (name: string): NodeView =>
  ({ name, lastCheckWallMs: name === 'local1' ? null : 5_000 }) as NodeView

const nodesOf: Readonly<Record<string, readonly string[]>> = {
  users: ['local1', 'remote1'],
  orders: ['remote1', 'remote2'],
}
const nodesView = (database: string): NodesView =>
  ({ database, nodes: (nodesOf[database] ?? []).map(node) }) as unknown as NodesView

function setUp({
  overridden = false,
  fails = false,
}: {
  readonly overridden?: boolean
  readonly fails?: boolean
} = {}) {
  const edits: unknown[] = []
  const inFile = new Set(['databases.users'])
  const monitor = new LoadMonitor({
    peerId: 'self',
    thresholdsOf: new Map([['users', users.thresholds]]),
  })
  const latencies = new PeerLatencies({}, () => 0.5)
  const strategies = new DatabaseStrategies({
    standard: 'nearest',
    ofDatabase: new Map(),
    random: () => 0.5,
  })
  const routing = new DatabaseRouting({
    options: { ...parseNodeOptions({}, '/'), databases: [users] },
    standardStrategy: null,
    thresholdsOf: new Map(),
    strategyOf: new Map(),
    nextStart: {
      changeDatabase: (name, keys) =>
        Promise.resolve(overridden ? [`${name}: ${keys.join()}`] : []),
      changeOption: (key) => Promise.resolve(overridden ? [key] : []),
    },
    log: createRecordingLog(),
    config: {
      path: '/etc/reedbase.yaml',
      change: async (edit, apply) => {
        edit({
          has: (keyPath: readonly string[]) => inFile.has(keyPath.join('.')),
          set: (keyPath: readonly string[], value: unknown) => {
            edits.push([keyPath.join('.'), value])
          },
        } as unknown as ConfigTree)
        return await apply()
      },
    },
    nodeName: () => 'local1',
    nodes: (database) => servedNodes({ nodesView }, database),
    served: () => ['users'],
    databaseOf: (name) => (name === 'users' ? users : undefined),
    monitor,
    strategies,
    latencies,
    loadDriver: {
      lastReadingWallMs: 4_000,
      setThresholds: (database, thresholds) => {
        monitor.setThresholds(0, { database, thresholds })
      },
      setNodeThresholds: (thresholds) => {
        monitor.setNodeThresholds(0, thresholds)
      },
    },
    latencyDriver: {
      setPingInterval: (ms) => {
        if (fails) throw new Error('the last step fails')
        latencies.setPingInterval(0, ms)
      },
    },
    uptimeMs: () => 60_000,
    logFile: '/srv/node.log',
  })
  return { routing, edits, inFile, monitor, latencies, strategies }
}

describe('the routing settings of a database', () => {
  it("are shown with the database's own values", () => {
    expect(setUp().routing.view('users')).toEqual({
      database: 'users',
      node: 'local1',
      isServedHere: true,
      servers: ['local1', 'remote1'],
      cpuThresholdPercent: 70,
      memoryThresholdPercent: 90,
      overloadLeaveMarginPercent: 5,
      overloadDwellMs: 10_000,
      latencyThresholdMs: 200,
      strategy: 'nearest',
      pingIntervalMs: 30_000,
      own: ['cpuThreshold'],
      shared: [],
      file: '/etc/reedbase.yaml',
      isSaved: null,
      notes: [],
    })
  })

  it('are unknown for a database that nobody serves', () => {
    expect(() => setUp().routing.view('nobodys')).toThrow(
      expect.objectContaining({ code: 'ERR_DATABASE_UNKNOWN' }),
    )
  })

  it('suggest the database that a misspelt name probably means', () => {
    const users = { name: 'users', path: null, copies: [] }
    expect(() =>
      servedNodes(
        { nodesView: () => ({ ...nodesView('x'), nodes: [] }), databasesView: () => [users] },
        'usres',
      ),
    ).toThrow('no node serves usres; did you mean users?')
  })

  it('include measured values of the database or the node', () => {
    const { routing } = setUp()
    expect(routing.measurement('users')).toMatchObject({
      node: 'local1',
      uptimeMs: 60_000,
      thresholds: { cpuPercent: 70, memoryPercent: 90, latencyMs: 200 },
      lastCheckWallMs: 5_000,
      log: '/srv/node.log',
    })
    expect(routing.measurement(null)).toMatchObject({
      database: null,
      databases: ['users'],
      thresholds: { cpuPercent: 80 },
      lastCheckWallMs: 4_000,
    })
  })
})

describe('a change of routing settings', () => {
  it('is saved and applied', async () => {
    const { routing, edits, monitor, latencies, strategies } = setUp()
    expect(
      await routing.change(
        'users',
        {
          cpuThresholdPercent: 85,
          memoryThresholdPercent: 95,
          strategy: 'adaptive',
          pingIntervalMs: 60_000,
        },
        { save: true },
      ),
    ).toMatchObject({
      cpuThresholdPercent: 85,
      memoryThresholdPercent: 95,
      strategy: 'adaptive',
      pingIntervalMs: 60_000,
      own: ['cpuThreshold', 'memoryThreshold', 'strategy'],
      isSaved: true,
      notes: [],
    })
    expect(edits).toEqual([
      ['databases.users.cpuThreshold', 85],
      ['databases.users.memoryThreshold', 95],
      ['databases.users.strategy', 'adaptive'],
      ['pingInterval', '1m'],
    ])
    expect([
      monitor.thresholdsFor('users'),
      latencies.options.pingIntervalMs,
      strategies.nameOf('users'),
      strategies.nameOf('orders'),
    ]).toMatchObject([{ cpuPercent: 85, memoryPercent: 95 }, 60_000, 'adaptive', 'nearest'])
  })

  it("can return a setting to the node's value", async () => {
    const { routing, edits, monitor } = setUp()
    expect(
      await routing.change('users', { cpuThresholdPercent: null, strategy: null }, { save: true }),
    ).toMatchObject({ cpuThresholdPercent: 80, own: [] })
    expect([edits, monitor.thresholdsFor('users')]).toEqual([
      [
        ['databases.users.cpuThreshold', null],
        ['databases.users.strategy', null],
      ],
      monitor.options,
    ])
  })

  it('can be applied without saving', async () => {
    const { routing, edits } = setUp()
    expect(
      await routing.change('users', { cpuThresholdPercent: 85 }, { save: false }),
    ).toMatchObject({
      cpuThresholdPercent: 85,
      isSaved: false,
      notes: ['Not saved: the change is lost when the node stops.'],
    })
    expect(edits).toEqual([])
  })

  it('adds the database to a file without it, and names overriding settings', async () => {
    const { routing, edits, inFile } = setUp({ overridden: true })
    inFile.clear()
    expect(
      (
        await routing.change(
          'users',
          { cpuThresholdPercent: 85, pingIntervalMs: 60_000 },
          { save: true },
        )
      ).notes,
    ).toEqual(['users: cpuThreshold', 'pingInterval'])
    expect(edits.slice(0, 2)).toEqual([
      [
        'databases.users',
        { path: '/srv/users', role: 'primary', threads: 2, memory: '1GB', cpuThreshold: 70 },
      ],
      ['databases.users.cpuThreshold', 85],
    ])
  })

  it('is undone completely when its last step fails', async () => {
    const { routing, monitor, strategies } = setUp({ fails: true })
    await expect(
      routing.change(
        'users',
        { cpuThresholdPercent: 85, strategy: 'adaptive', pingIntervalMs: 60_000 },
        { save: true },
      ),
    ).rejects.toThrow('the last step fails')
    expect([
      monitor.thresholdsFor('users').cpuPercent,
      strategies.nameOf('users'),
      routing.view('users').own,
    ]).toEqual([70, 'nearest', ['cpuThreshold']])
  })

  it('is refused for a database of another node, which it names', async () => {
    const { routing, edits } = setUp()
    await expect(
      routing.change('orders', { cpuThresholdPercent: 85 }, { save: true }),
    ).rejects.toMatchObject({
      code: 'ERR_NOT_SERVING',
      nextStep: expect.stringContaining('on one of remote1 and remote2') as string,
    })
    expect(
      await routing.change('orders', { pingIntervalMs: 60_000 }, { save: true }),
    ).toMatchObject({ isServedHere: false, pingIntervalMs: 60_000 })
    expect(edits).toEqual([['pingInterval', '1m']])
  })

  it.each([
    ['too short an interval', { pingIntervalMs: 5 }, /pingIntervalMs is 5/],
    ['too low a threshold', { cpuThresholdPercent: 0 }, /cpuPercent is 0/],
  ])('is refused with %s before the file changes', async (_what, change, message) => {
    const { routing, edits } = setUp()
    await expect(routing.change('users', change, { save: true })).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
      message: expect.stringMatching(message) as string,
    })
    expect(edits).toEqual([])
  })

  it('keeps the thresholds when the strategy is unknown', async () => {
    const { routing, monitor } = setUp()
    await expect(
      routing.change('users', { cpuThresholdPercent: 85, strategy: 'furthest' }, { save: false }),
    ).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID' })
    expect(monitor.thresholdsFor('users').cpuPercent).toBe(70)
  })
})

describe('for the registry', () => {
  it('adopts and forgets', () => {
    const { routing, monitor, strategies } = setUp()
    routing.adopt('orders', { thresholds: { memoryPercent: 60 }, strategy: 'locality' })
    expect([monitor.thresholdsFor('orders').memoryPercent, strategies.nameOf('orders')]).toEqual([
      60,
      'locality',
    ])
    routing.forget('orders')
    expect([
      monitor.thresholdsFor('orders').memoryPercent,
      strategies.nameOf('orders'),
      routing.ownOf('orders'),
    ]).toEqual([90, 'nearest', { thresholds: {}, strategy: null }])
  })

  it('saves a database with its non-default settings', () => {
    expect(
      entryOf({
        ...users,
        role: 'replica',
        threads: null,
        memoryBytes: null,
        thresholds: { dwellMs: 5_000, leaveMarginPercent: 2 },
      }),
    ).toEqual({ path: '/srv/users', overloadLeaveMargin: 2, overloadDwell: '5s' })
  })
})

describe('what the whole mesh sets for a database', () => {
  it('applies where the node has set nothing itself', () => {
    const { routing, monitor, strategies } = setUp()
    const thresholds = { cpuPercent: 50, memoryPercent: 60 }
    routing.share('users', { thresholds, strategy: 'adaptive' })
    expect(routing.view('users')).toMatchObject({
      cpuThresholdPercent: 70,
      memoryThresholdPercent: 60,
      strategy: 'adaptive',
      own: ['cpuThreshold'],
      shared: ['memoryThreshold', 'strategy'],
    })
    routing.share('users', null)
    expect(monitor.thresholdsFor('users')).toMatchObject({ cpuPercent: 70, memoryPercent: 90 })
    expect(strategies.nameOf('users')).toBe('nearest')
  })

  it('follows the options of the node, but keeps an interval that was not saved', async () => {
    const { routing, monitor, strategies, latencies } = setUp()
    await routing.change('users', { pingIntervalMs: 60_000 }, { save: false })
    routing.prepare(parseNodeOptions({ memoryThreshold: 85, strategy: 'locality' }, '/')).apply()
    expect(monitor.thresholdsFor('users')).toMatchObject({ cpuPercent: 70, memoryPercent: 85 })
    expect(strategies.nameOf('users')).toBe('locality')
    expect(latencies.options.pingIntervalMs).toBe(60_000)
    routing.prepare(parseNodeOptions({ pingInterval: '10s' }, '/')).apply()
    expect(latencies.options.pingIntervalMs).toBe(10_000)
  })
})
