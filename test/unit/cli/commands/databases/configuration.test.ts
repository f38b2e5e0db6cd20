import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openDataFolder } from '../../../../../src/base/files/data-folder.ts'
import type { DetachedStart } from '../../../../../src/cli/node-process/daemon.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { ControlRequest } from '../../../../support/control-requests.ts'
import type {
  MeasurementView,
  RegistryProgress,
  RegistryView,
  RoutingConfigView,
} from '../../../../../src/node/databases/views.ts'
import { differingOrders } from '../../../../support/differing-copies.ts'
import { type FakeOptions, FakeProcess, type Outcome } from '../../fake-context.ts'

const nowWallMs = Date.UTC(2026, 0, 1, 12, 0, 10)
const measurement: MeasurementView = {
  node: 'local1',
  pid: 4711,
  uptimeMs: 65_000,
  database: 'users',
  databases: ['users'],
  pingIntervalMs: 30_000,
  thresholds: { cpuPercent: 80, memoryPercent: 90, latencyMs: 200 },
  peers: 2,
  lastCheckWallMs: nowWallMs - 3_000,
  log: '/nil/node.log',
}
const routing: RoutingConfigView = {
  shared: [],
  database: 'users',
  node: 'local1',
  isServedHere: true,
  servers: ['local1', 'remote1'],
  cpuThresholdPercent: 85,
  memoryThresholdPercent: 90,
  overloadLeaveMarginPercent: 5,
  overloadDwellMs: 10_000,
  latencyThresholdMs: 200,
  strategy: 'nearest',
  pingIntervalMs: 60_000,
  own: ['cpuThreshold'],
  file: '/nil/reedbase.yaml',
  isSaved: null,
  notes: [],
}
const registered: RegistryView = {
  name: 'users',
  node: 'local1',
  database: { path: '/nil/users', role: 'replica', engine: 'duckdb', ready: true },
  otherNodes: ['remote1'],
  ended: 0,
  file: '/nil/reedbase.yaml',
  isSaved: true,
  notes: [],
}
const noNode = (): never => {
  throw new MeshError('ERR_NO_NODE', 'no node runs here')
}

let cwd = ''
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), 'reedbase-cli-'))
})
afterEach(() => rm(cwd, { recursive: true }))
const fileText = (): Promise<string> => readFile(join(cwd, '.reedbase/reedbase.yaml'), 'utf8')

async function* each(...events: RegistryProgress[]): AsyncGenerator<RegistryProgress, void, void> {
  for (const event of events) yield await Promise.resolve(event)
}

function fake(
  control: FakeOptions['control'],
  options: Partial<FakeOptions> = {},
): { readonly process: FakeProcess; readonly rdb: (line: string) => Promise<Outcome> } {
  const process = new FakeProcess({ control, cwd, ...options } as FakeOptions)
  return { process, rdb: (line) => process.run(...line.split(' ')) }
}

describe('db:routing:config', () => {
  it('shows the current settings', async () => {
    const { process, rdb } = fake(() => routing)
    expect((await rdb('db:routing:config users')).stdout).toBe(
      [
        'Database:          users',
        'Node:              local1; also served by remote1',
        'CPU threshold:     85% (its own)',
        "Memory threshold:  90% (the node's)",
        'Overload ends:     5 points lower, for 10s',
        "Latency threshold: 200ms (the node's)",
        "Strategy:          nearest (the node's)",
        "Interval:          1m (the node's, for all its databases)",
        'File:              /nil/reedbase.yaml\n',
      ].join('\n'),
    )
    expect(process.requests).toEqual([
      { method: 'routing-config', database: 'users', change: null, save: true },
    ])
  })

  it('changes the given settings and reports the file and what overrides it', async () => {
    const { process, rdb } = fake(() => ({
      ...routing,
      isSaved: true,
      notes: ['--db was given at the start.'],
    }))
    const { stdout } = await rdb(
      'db:routing:config users --cpu-threshold 85% --memory-threshold default --interval 60 --strategy default',
    )
    expect(process.requests).toEqual([
      {
        method: 'routing-config',
        database: 'users',
        change: {
          cpuThresholdPercent: 85,
          memoryThresholdPercent: null,
          pingIntervalMs: 60_000,
          strategy: null,
        },
        save: true,
      },
    ])
    expect(stdout).toMatch(/^Changed on local1\.\n/)
    expect(stdout).toMatch(
      /Saved in \/nil\/reedbase\.yaml\.\nnote: --db was given at the start\.\n$/,
    )
  })

  it('explains which nodes decide if the database is served elsewhere', async () => {
    expect(
      (
        await fake(() => ({
          ...routing,
          isServedHere: false,
          servers: ['remote1', 'remote2'],
        })).rdb('db:routing:config users')
      ).stdout,
    ).toContain('Set the thresholds on the nodes that serve it: remote1, remote2.\n')
  })

  it('accepts an interval with a unit, and prints JSON', async () => {
    const { process, rdb } = fake(() => routing)
    expect(
      JSON.parse((await rdb('db:routing:config users --interval 500ms --no-save --json')).stdout),
    ).toEqual(routing)
    expect(process.requests).toMatchObject([{ change: { pingIntervalMs: 500 }, save: false }])
  })

  it('shows and changes the file if no node is running', async () => {
    await mkdir(join(cwd, '.reedbase'))
    await writeFile(
      join(cwd, '.reedbase/reedbase.yaml'),
      'cpuThreshold: 75\ndatabases:\n  users: /nil/users\n',
    )
    const { stdout } = await fake(noNode).rdb(
      'db:routing:config users --memory-threshold 95 --interval 2m',
    )
    expect(stdout).toContain(
      "Node:              not running\nCPU threshold:     75% (the node's)\nMemory threshold:  95% (its own)\n",
    )
    expect(stdout).toContain(
      `Saved in ${cwd}/.reedbase/reedbase.yaml.\nnote: No node is running on ${cwd}/.reedbase. Only the file was changed.\n`,
    )
    expect(await fileText()).toBe(
      'cpuThreshold: 75\ndatabases:\n  users:\n    path: /nil/users\n    memoryThreshold: 95\npingInterval: 2m\n',
    )
    expect((await fake(noNode).rdb('db:routing:config users')).stdout).toContain(
      'Its next start uses these settings.',
    )
    expect(
      (await fake(noNode).rdb('db:routing:config orders --cpu-threshold 85')).stderr,
    ).toContain('(ERR_DATABASE_UNKNOWN)')
    expect((await fake(noNode).rdb('db:routing:config users --interval 0')).stderr).toContain(
      '(ERR_OPTION_INVALID)',
    )
    expect((await fake(noNode).rdb('db:routing:config nope --interval 60')).code).not.toBe(0)
    expect(await fileText()).toContain('pingInterval: 2m')
  })

  it.each([
    '--interval 0',
    '--interval 2h',
    '--interval soon',
    '--cpu-threshold 0',
    '--cpu-threshold 101',
    '--memory-threshold much',
  ])('refuses %s before it asks the node', async (flags) => {
    const { process, rdb } = fake(noNode)
    expect(await rdb(`db:routing:config users ${flags}`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('ERR_OPTION_INVALID') as string,
    })
    expect(process.requests).toEqual([])
  })
})

describe('db:register', () => {
  it('sends an absolute path and the settings', async () => {
    const { process, rdb } = fake(() => each({ kind: 'done', view: registered }))
    expect(
      await rdb(
        'db:register users ./u --role primary --threads 2 --memory 1GB --cpu-threshold 70 --strategy adaptive',
      ),
    ).toEqual({
      code: 0,
      stderr: '',
      stdout:
        'local1 serves users (replica, duckdb) from /nil/users.\nAlso served by remote1.\nSaved in /nil/reedbase.yaml.\n',
    })
    expect(process.requests).toEqual([
      {
        method: 'database-register',
        name: 'users',
        save: true,
        entry: {
          path: join(cwd, 'u'),
          role: 'primary',
          threads: 2,
          memory: '1GB',
          strategy: 'adaptive',
          cpuThreshold: 70,
        },
      },
    ])
  })

  it('warns of a misspelt parameter', async () => {
    const { rdb } = fake(() => each({ kind: 'done', view: registered }))
    expect(await rdb('db:register users postgres://app@db1/users?server=all')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('Did you mean servers?') as string,
    })
  })

  it('sends the URL of a server unchanged', async () => {
    const { process, rdb } = fake(() => each({ kind: 'done', view: registered }))
    expect(
      JSON.parse((await rdb('db:register users postgres://app@db1/users --no-save --json')).stdout),
    ).toEqual(registered)
    expect(process.requests).toEqual([
      {
        method: 'database-register',
        name: 'users',
        save: false,
        entry: { path: 'postgres://app@db1/users' },
      },
    ])
  })

  it('changes only the file if no node is running', async () => {
    await mkdir(join(cwd, 'u'))
    expect(await fake(noNode).rdb('db:register users ./u')).toMatchObject({
      code: 0,
      stdout: `users is registered.\nSaved in ${cwd}/.reedbase/reedbase.yaml.\nnote: No node is running on ${cwd}/.reedbase. The next start serves users.\n`,
    })
    expect(await fileText()).toBe(`databases:\n  users: ${cwd}/u\n`)
    expect(await fake(noNode).rdb('db:register users ./u')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('ERR_DATABASE_IN_USE') as string,
    })
    expect(await fake(noNode).rdb('db:unregister users')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('users is unregistered.\nRemoved from') as string,
    })
    expect(await fileText()).toBe('databases: {}\n')
  })

  it.each([
    ['a path that is not there', 'db:register users ./nothing', 'ERR_DATABASE_PATH'],
    ['a password', 'db:register users postgres://app:secret@db1/users', 'ERR_OPTION_INVALID'],
    [
      'a password in a URL in capitals',
      'db:register users POSTGRES://app:secret@db1/users',
      'ERR_OPTION_INVALID',
    ],
    [
      'a password in a URL of another kind',
      'db:register users mysql://app:secret@db1/users',
      'ERR_OPTION_INVALID',
    ],
    [
      'a password in a URL with a slash too few',
      'db:register users Postgres:/app:secret@db1/users',
      'ERR_OPTION_INVALID',
    ],
    ['the name of the mesh', 'db:register reedbase .', 'ERR_OPTION_INVALID'],
    ['--no-save', 'db:register users . --no-save', 'ERR_NO_NODE'],
    ['what is not in the file', 'db:unregister users', 'ERR_DATABASE_UNKNOWN'],
  ])('does not change the file with %s', async (_what, line, code) => {
    const { stderr } = await fake(noNode).rdb(line)
    expect(stderr).toContain(`(${code})`)
    expect(stderr).not.toContain('secret')
    await expect(fileText()).rejects.toMatchObject({ code: 'ENOENT' })
  })
})

describe('db:unregister', () => {
  it('reports the running queries that it waits for', async () => {
    const gone: RegistryView = {
      ...registered,
      database: null,
      otherNodes: [],
      ended: 1,
      isSaved: false,
    }
    const { process, rdb } = fake(() =>
      each(
        { kind: 'draining', running: 2, leftMs: 9_900 },
        { kind: 'draining', running: 2, leftMs: 9_400 },
        { kind: 'draining', running: 1, leftMs: 400 },
        { kind: 'done', view: gone },
      ),
    )
    expect(await rdb('db:unregister users --force')).toEqual({
      code: 0,
      stderr: 'Waiting up to 10s for 2 running queries.\nWaiting up to 1s for 1 running query.\n',
      stdout:
        'local1 stopped serving users. No other node serves it.\n1 query did not finish in time and failed.\n',
    })
    expect(process.requests).toEqual([
      { method: 'database-unregister', name: 'users', save: true, force: true },
    ])
  })
})

describe('db:databases', () => {
  const copy = {
    peerId: 'a',
    node: 'local1',
    isLocal: true,
    role: 'primary',
    engine: 'duckdb',
    ready: true,
  }
  const databases = [
    {
      name: 'users',
      path: '/nil/users',
      differences: [],
      copies: [
        copy,
        { ...copy, peerId: 'b', node: 'remote1', isLocal: false, role: 'replica', ready: false },
      ],
    },
  ]

  it('prints a line for each copy', async () => {
    expect(
      (await fake(() => databases).rdb('db:databases')).stdout
        .split('\n')
        .filter((line) => !/^[┌├└]/.test(line)),
    ).toEqual([
      '│ Database │ Node           │ Role    │ Engine │ Ready │ Path       │',
      '│ users    │ local1 (local) │ primary │ duckdb │ yes   │ /nil/users │',
      '│          │ remote1        │ replica │ duckdb │ no    │ –          │',
      'Total: 1 database, 2 copies, 1 served here',
      '',
    ])
    expect((await fake(() => []).rdb('db:databases')).stdout).toBe(
      'No node of the mesh serves a database.\n',
    )
  })

  it('says which tables are not the same on all nodes, and how to compare them', async () => {
    const names = ['orders', 'prices', 'stock', 'visits', 'years']
    const differences = names.map((table) => ({
      ...differingOrders,
      table,
      summary: `${table} is missing on far`,
    }))
    const { stdout } = await fake(() => [{ ...databases[0], differences }]).rdb('db:databases')
    expect(stdout.split('\n').slice(-6)).toEqual([
      'users: orders is missing on far',
      'users: prices is missing on far',
      'users: stock is missing on far',
      'users: 2 more tables differ',
      '  next: Run rdb db:tables users on each of these nodes to see what they have, and copy the right data to the others.',
      '',
    ])
  })

  it('prints JSON, and with --watch a line for each change', async () => {
    expect(JSON.parse((await fake(() => databases).rdb('db:databases --json')).stdout)).toEqual(
      databases,
    )
    const { process, rdb } = fake(() => {
      process.signal('SIGINT')
      return databases
    })
    expect(await rdb('db:databases --json --watch')).toMatchObject({
      code: 130,
      stdout: `${JSON.stringify(databases)}\n`,
    })
  })
})

describe('db:measure:status', () => {
  it('shows what the node measures', async () => {
    const { process, rdb } = fake(() => measurement)
    expect(await rdb('db:measure:status users')).toMatchObject({
      code: 0,
      stdout: [
        'Node:       local1, up 1m 5s',
        'PID:        4711',
        'Database:   users',
        'Interval:   30s, 2 peers',
        'Thresholds: CPU 80%, memory 90%, latency 200ms',
        'Last check: 3s ago',
        'Log file:   /nil/node.log\n',
      ].join('\n'),
    })
    expect(process.requests).toEqual([{ method: 'measurement', database: 'users' }])
  })

  it('exits with 3 if no node is running', async () => {
    expect(await fake(noNode).rdb('db:measure:status')).toEqual({
      code: 3,
      stdout: `No node is running on ${cwd}/.reedbase.\n`,
      stderr: '',
    })
    expect(JSON.parse((await fake(noNode).rdb('db:measure:status --json')).stdout)).toEqual({
      running: false,
      dataDir: `${cwd}/.reedbase`,
    })
  })

  it('reports a node that is starting or stopping', async () => {
    const folder = await openDataFolder(join(cwd, '.reedbase'))
    const { code, stdout, stderr } = await fake(noNode).rdb('db:measure:status')
    await folder.release()
    expect([code, stdout, stderr]).toEqual([
      3,
      '',
      expect.stringContaining('is starting or stopping (ERR_NO_NODE)'),
    ])
  })

  it('keeps watching if no node is running', async () => {
    const { process, rdb } = fake(() => {
      process.signal('SIGINT')
      return noNode()
    })
    expect(await rdb('db:measure:status --watch')).toMatchObject({
      code: 130,
      stdout: `No node is running on ${cwd}/.reedbase.\n`,
    })
  })
})

describe('db:measure:start', () => {
  /** Answers once a node was started. */
  function starting({ fails }: { readonly fails?: MeshError } = {}) {
    const starts: DetachedStart[] = []
    const { process, rdb } = fake(() => (starts.length === 0 ? noNode() : measurement), {
      env: { HOME: '/home/me' },
      daemon: () =>
        Promise.resolve({
          startDetached: async (start: DetachedStart) => {
            starts.push(start)
            await start.onWaiting(1_000)
            if (fails !== undefined) throw fails
            return { pid: 4711, logFile: '/nil/node.log' }
          },
        }),
    })
    return { starts, process, rdb }
  }

  it('starts a node with the file and the flags, and saves --db and --interval', async () => {
    const { starts, rdb } = starting()
    const { code, stdout } = await rdb(
      'db:measure:start users --db users=./u,cpuThreshold=70 --interval 60 -- --name local1 --listen 127.0.0.1:0',
    )
    expect([code, stdout.split('\n').slice(0, 3)]).toEqual([
      0,
      ['The node was started.', 'Node:       local1, up 1m 5s', 'PID:        4711'],
    ])
    expect(starts).toMatchObject([
      {
        args: ['--name', 'local1', '--listen', '127.0.0.1:0', `--data-dir=${cwd}/.reedbase`],
        cwd,
        env: { HOME: '/home/me' },
        dataDir: `${cwd}/.reedbase`,
        waitMsMax: 30_000,
      },
    ])
    expect(await fileText()).toBe(
      `databases:\n  users:\n    path: ${cwd}/u\n    cpuThreshold: 70\npingInterval: 1m\n`,
    )
  })

  it('restores the file if the node does not start', async () => {
    const { rdb } = starting({
      fails: new MeshError('ERR_START_FAILED', 'the node ended with exit code 2'),
    })
    expect(await rdb('db:measure:start users --db users=./u')).toMatchObject({
      code: 3,
      stdout: '',
      stderr: expect.stringContaining('ERR_START_FAILED') as string,
    })
    await expect(fileText()).rejects.toMatchObject({ code: 'ENOENT' })
  })

  it('joins a node that another command is starting, and leaves the file unchanged', async () => {
    let asked = 0
    const { rdb } = fake(() => (++asked < 4 ? noNode() : measurement), {
      daemon: () =>
        Promise.resolve({
          startDetached: () =>
            Promise.reject(new MeshError('ERR_DATA_DIR_LOCKED', 'another node was started')),
        }),
    })
    const { code, stdout, stderr } = await rdb(
      'db:measure:start users --db users=./u -- --name local1',
    )
    expect([code, stdout.split('\n')[0], stderr]).toEqual([
      0,
      'A node is already running.',
      'Another command is starting a node on this data folder. The options after -- are ignored.\n',
    ])
    expect(await fileText()).toBe(`databases:\n  users: ${cwd}/u\n`)
  })

  it('waits for a node that is starting', async () => {
    const folder = await openDataFolder(join(cwd, '.reedbase'))
    let asked = 0
    const { code, stdout } = await fake(() => (++asked < 3 ? noNode() : measurement)).rdb(
      'db:measure:start users',
    )
    expect([code, stdout.split('\n')[0]]).toEqual([0, 'A node is already running.'])
    await folder.release()
  })

  it.each([
    ['a database that nothing names', 'db:measure:start users', 'ERR_DATABASE_UNKNOWN'],
    [
      'a data folder after --',
      'db:measure:start users --db users=. -- --data-dir x',
      'ERR_OPTION_INVALID',
    ],
    [
      'an option that rdb start does not have',
      'db:measure:start users --db users=. -- --colour red',
      'ERR_OPTION_UNKNOWN',
    ],
    [
      'a value that rdb start refuses',
      'db:measure:start users --db users=. -- --capacity none',
      'ERR_OPTION_INVALID',
    ],
    [
      'an interval within a given timeout',
      'db:measure:start users --db users=. --interval 2 -- --ping-timeout 5s',
      'ERR_OPTION_INVALID',
    ],
  ])('starts nothing with %s', async (_what, line, code) => {
    const { starts, rdb } = starting()
    expect((await rdb(line)).stderr).toContain(`(${code})`)
    expect(starts).toEqual([])
  })

  it('shows a running node and changes its interval', async () => {
    const { process, rdb } = fake((request) =>
      request.method === 'measurement' ? measurement : { ...routing, isSaved: true },
    )
    expect(await rdb('db:measure:start users')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^A node is already running\.\nNode: {7}local1/) as string,
    })
    expect(process.requests.map(({ method }: ControlRequest) => method)).toEqual([
      'measurement',
      'measurement',
    ])
    expect((await rdb('db:measure:start users --interval 60')).stdout).toContain(
      'Interval changed from 30s to 1m.\nSaved in /nil/reedbase.yaml.\n',
    )
    expect(process.requests).toContainEqual({
      method: 'routing-config',
      database: 'users',
      change: { pingIntervalMs: 60_000 },
      save: true,
    })
  })

  it('suggests db:register if the running node lacks the database', async () => {
    expect(
      (await fake(() => measurement).rdb('db:measure:start orders --db orders=./o')).stderr,
    ).toContain('rdb db:register orders ./o\n')
    expect(
      (await fake(() => measurement).rdb('db:measure:start users -- --name x')).stderr,
    ).toContain('ERR_OPTION_INVALID')
  })
})

describe('db:measure:restart', () => {
  const start = {
    args: ['--config=my.yaml', '--name=local1', `--data-dir=old`],
    cwd: tmpdir(),
    env: { REEDBASE_RACK: 'r1' },
    withheld: [] as string[],
    logFile: null,
  }

  async function restarting(saved: object, env: Record<string, string> = {}) {
    await mkdir(join(cwd, '.reedbase'))
    await writeFile(join(cwd, '.reedbase/start.json'), JSON.stringify(saved))
    const starts: DetachedStart[] = []
    const { process, rdb } = fake(
      ({ method }) =>
        method === 'leave' ? { pid: 1, name: 'local1', inFlight: 0, drainMs: 0 } : measurement,
      {
        env: { REEDBASE_NAME: 'mine', PGPASSWORD: 'p', ...env },
        daemon: () =>
          Promise.resolve({
            startDetached: (given: DetachedStart) => {
              starts.push(given)
              return Promise.resolve({ pid: 4711, logFile: '' })
            },
          }),
      },
    )
    return { starts, process, rdb }
  }

  it('uses the options and variables of the last start', async () => {
    const { starts, process, rdb } = await restarting(start)
    expect((await rdb('db:measure:restart')).stdout).toMatch(
      /^Stopping local1… stopped\.\nThe node was restarted\.\n/,
    )
    expect(process.requests.map(({ method }) => method)).toEqual(['leave', 'measurement'])
    expect(starts).toMatchObject([
      {
        args: ['--config=my.yaml', '--name=local1', `--data-dir=${cwd}/.reedbase`],
        cwd: tmpdir(),
      },
    ])
    expect(starts[0]?.env).toEqual({ REEDBASE_RACK: 'r1', PGPASSWORD: 'p' })
  })

  it('asks for values that were not saved before it stops the node', async () => {
    const withheld = { ...start, withheld: ['--alerts-webhook'] }
    const without = await restarting(withheld)
    expect((await without.rdb('db:measure:restart')).stderr).toContain(
      'Set REEDBASE_ALERTS_WEBHOOK for this command',
    )
    expect([without.process.requests, without.starts]).toEqual([[], []])
    await rm(join(cwd, '.reedbase'), { recursive: true })
    const given = await restarting(withheld, { REEDBASE_ALERTS_WEBHOOK: 'https://example.net/t' })
    expect((await given.rdb('db:measure:restart --json')).code).toBe(0)
    expect(given.starts[0]?.env).toMatchObject({ REEDBASE_ALERTS_WEBHOOK: 'https://example.net/t' })
  })

  it('fails if no command has started a node', async () => {
    expect(await fake(noNode).rdb('db:measure:restart')).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('no rdb command has started a node') as string,
    })
  })
})

describe('db:measure:stop', () => {
  it('stops the node gracefully', async () => {
    const { process, rdb } = fake(() => ({ pid: 1, name: 'local1', inFlight: 0, drainMs: 0 }))
    expect(await rdb('db:measure:stop users')).toEqual({
      code: 0,
      stderr: '',
      stdout: 'Stopping local1… stopped.\n',
    })
    expect(process.requests).toEqual([{ method: 'leave' }])
  })
})
