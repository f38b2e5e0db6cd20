import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { NodeStatusView } from '../../../src/node/status-view.ts'
import type { EventView } from '../../../src/monitoring/events/views.ts'
import type {
  MemberEventView,
  MemberRecordView,
  MemberView,
} from '../../../src/mesh/membership/views.ts'
import type { NodesView } from '../../../src/databases/views.ts'
import { FakeProcess } from './fake-context.ts'
import { avoidedCopy } from '../../support/avoided-copy.ts'

const nowWallMs = Date.UTC(2026, 0, 1, 12, 0, 10)
const timezone = process.env['TZ']
beforeAll(() => {
  process.env['TZ'] = 'UTC'
})
afterAll(() => {
  if (timezone === undefined) delete process.env['TZ']
  else process.env['TZ'] = timezone
})

const record = (name: string, host = '10.0.0.1'): MemberRecordView => ({
  labels: {},
  peerId: `12D3KooW${name.padStart(8, 'x')}`,
  name,
  incarnation: 1,
  tcpMultiaddrs: [`/ip4/${host}/tcp/7400/p2p/12D3KooW${name}`],
  udpHost: host,
  udpPort: 7400,
  datagramEpoch: 1,
  datacenter: 'default',
  rack: 'default',
  capacity: 1,
  databases: [
    { name: 'users', role: 'primary', engine: 'duckdb' },
    { name: 'orders', role: 'replica', engine: 'duckdb' },
  ],
  softwareVersion: '0.1.0',
  wireVersion: 1,
  nameSinceMs: 1,
})

const member = (name: string, changes: Partial<MemberView> = {}): MemberView => ({
  record: record(name),
  name,
  local: false,
  state: 'alive',
  stateSinceWallMs: nowWallMs - 65_000,
  suspectedBy: [],
  status: 'healthy',
  nameConflict: false,
  denied: false,
  probationUntilWallMs: null,
  flapping: false,
  removedBy: null,
  path: 'direct',
  latency: {
    currentMs: 0.7,
    distanceMs: 0.42,
    smoothedMs: 0.42,
    meanMs: 0.5,
    p99Ms: 1,
    minMs: 0.3,
    maxMs: 2,
    lossRatio: 0,
    quality: 1,
    samples: 4,
    consecutiveFailures: 0,
    lastCheckMs: 1,
  },
  load: {
    cpuPercent: 20.4,
    memoryPercent: 41.6,
    inFlight: 2,
    overloaded: false,
    drill: false,
    ageMs: 100,
  },
  ...changes,
})

describe('members', () => {
  const members = [
    member('local1', { local: true, latency: null, path: null }),
    member('remote1', { state: 'suspect', suspectedBy: ['a', 'b'], nameConflict: true }),
    member('remote2', { state: 'failed', latency: null, load: null }),
  ]

  it('prints a table', async () => {
    expect((await new FakeProcess({ control: () => members }).run('members')).stdout).toBe(
      [
        '┌────────────────────┬────────────────┬───────────┬───────────────┬───────┬────────────────────────────────┬─────┬─────┬──────────────────┐',
        '│ Name               │ State          │ Since     │ Address       │   RTT │ Databases                      │ CPU │ Mem │ Notes            │',
        '├────────────────────┼────────────────┼───────────┼───────────────┼───────┼────────────────────────────────┼─────┼─────┼──────────────────┤',
        '│ local1 (this node) │ alive          │ 1m 5s ago │ 10.0.0.1:7400 │     – │ users (primary), orders        │ 20% │ 42% │                  │',
        '│ remote1            │ suspect (by 2) │ 1m 5s ago │ 10.0.0.1:7400 │ 0.4ms │ users (primary), orders        │ 20% │ 42% │ name taken twice │',
        '│ remote2            │ failed         │ 1m 5s ago │ 10.0.0.1:7400 │     – │ users (former primary), orders │   – │   – │                  │',
        '└────────────────────┴────────────────┴───────────┴───────────────┴───────┴────────────────────────────────┴─────┴─────┴──────────────────┘',
        '3 members\n',
      ].join('\n'),
    )
  })

  it('fits the terminal and names the omitted columns', async () => {
    const { stdout } = await new FakeProcess({
      control: () => members,
      terminal: true,
      columns: 80,
    }).run('members')
    expect(Math.max(...stdout.split('\n').map((line) => line.length))).toBeLessThanOrEqual(80)
    expect(stdout).toContain('│ Name               │ State          │')
    expect(stdout).toMatch(/\nToo narrow for: .*Address.*\n3 members\n$/)
  })

  it('marks a drill once', async () => {
    const drilled = member('local1', {
      local: true,
      load: {
        cpuPercent: 95,
        memoryPercent: 41.6,
        inFlight: 2,
        overloaded: true,
        drill: true,
        ageMs: 100,
      },
    })
    const { stdout } = await new FakeProcess({ control: () => [drilled] }).run('members')
    expect(stdout.match(/\(drill\)/g)).toHaveLength(1)
    expect(stdout).toMatch(/│ alive \(drill\) │.*│ 95% │ 42% │/)
  })

  it('filters by state and prints complete views as JSON', async () => {
    const { stdout } = await new FakeProcess({ control: () => members }).run(
      'members',
      '--json',
      '--state',
      'failed',
      '--state',
      'suspect',
    )
    expect(JSON.parse(stdout)).toEqual(members.slice(1))
    expect(
      (
        await new FakeProcess({ control: () => members }).run(
          'members',
          '--json',
          '--state',
          'failed,suspect',
        )
      ).stdout,
    ).toBe(stdout)
    expect(await new FakeProcess().run('members', '--state', 'dead')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(
        '--state "dead" is not one of joining, alive, suspect, failed, left',
      ) as string,
    })
  })

  it.each([
    [
      ['--zone', 'paris'],
      ['remote1', 'remote2'],
    ],
    [['--zone', 'paris/r2'], ['remote2']],
    [
      ['--label', 'gpu'],
      ['remote1', 'remote2'],
    ],
    [['--label', 'gpu=a100,ssd'], ['remote1']],
    [
      ['--zone', 'default,paris/r1'],
      ['local1', 'remote1'],
    ],
    [
      ['--database', 'users'],
      ['local1', 'remote2'],
    ],
    [['--database', 'users', '--zone', 'paris', '--state', 'failed'], ['remote2']],
    [['--database', 'none'], []],
  ])('filters with %j', async (flags: string[], names) => {
    const placed = [
      members[0],
      member('remote1', {
        record: {
          ...record('remote1'),
          datacenter: 'paris',
          rack: 'r1',
          databases: [],
          labels: { gpu: 'a100', ssd: '' },
        },
      }),
      member('remote2', {
        state: 'failed',
        record: {
          ...record('remote2'),
          datacenter: 'paris',
          rack: 'r2',
          labels: { gpu: 'h100' },
        },
      }),
    ]
    const { stdout } = await new FakeProcess({ control: () => placed }).run(
      'members',
      '--json',
      ...flags,
    )
    expect((JSON.parse(stdout) as MemberView[]).map(({ name }) => name)).toEqual(names)
    if (names.length === 2 && names[0] === 'remote1')
      expect((await new FakeProcess({ control: () => placed }).run('members')).stdout).toContain(
        '│ paris/r2 ',
      )
    if (flags.includes('gpu'))
      expect(
        (await new FakeProcess({ control: () => placed }).run('members', ...flags)).stdout,
      ).toContain('│ gpu=a100, ssd ')
  })

  it.each([
    ['--zone', 'a/b/c', '--zone "a/b/c" is not a datacenter'],
    ['--state', 'alive,', '--state "" is not one of'],
    ['--state', 'alve', 'did you mean alive?'],
  ])('refuses %s %s', async (flag, value, message) => {
    const process = new FakeProcess()
    expect(await process.run('members', flag, value)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message) as string,
    })
    expect(process.requests).toEqual([])
  })

  it('notes what is unusual about a member', async () => {
    const odd = [
      member('a', {
        flapping: true,
        state: 'failed',
        probationUntilWallMs: nowWallMs + 30_000,
        path: 'none',
      }),
      member('b', { state: 'left', removedBy: 'local1' }),
      member('c', { path: 'stream-only', denied: true }),
    ]
    const { stdout } = await new FakeProcess({ control: () => odd }).run('members')
    expect(stdout).toContain('│ flapping; on probation until 12:00:40 │')
    expect(stdout).toMatch(/│ removed at local1 +│/)
    expect(stdout).toMatch(/│ denied here; no UDP +│/)
  })

  it('shows versions with --wide, and whenever builds differ', async () => {
    const shown = async (builds: readonly string[], ...flags: string[]): Promise<string> => {
      const built = builds.map((softwareBuild) => ({
        ...members[0],
        record: { ...record('local1'), softwareBuild },
      }))
      return (await new FakeProcess({ control: () => built }).run('members', ...flags)).stdout
    }
    expect(await shown(['ebb01667', 'ebb01667'])).not.toContain('Version')
    expect(await shown(['ebb01667', 'ebb01667'], '--wide')).toContain('│ 0.1.0+ebb01667 │')
    expect(await shown(['ebb01667', '240a9c54'])).toContain('│ 0.1.0+240a9c54 │')
  })

  it('shows full PeerIds with --wide', async () => {
    expect(
      (await new FakeProcess({ control: () => members }).run('members', '--wide')).stdout,
    ).toContain('│ 12D3KooWxxlocal1 │')
  })

  const eventOf = (
    changes: Partial<MemberEventView> & Pick<MemberEventView, 'type' | 'reason'>,
  ): MemberEventView => ({
    atWallMs: nowWallMs,
    record: record('remote1'),
    name: 'remote1',
    from: 'remote1',
    sinceProbeMs: null,
    evidence: null,
    suspectedBy: null,
    confirmedBy: [],
    probeMs: null,
    suspicionMs: null,
    ...changes,
  })
  const events: EventView[] = [
    eventOf({ type: 'member-joined', from: 'local1', reason: 'is a known member, alive' }),
    eventOf({
      type: 'member-failed',
      atWallMs: nowWallMs + 1_234,
      from: 'remote2',
      reason: 'its port refuses connections',
      evidence: 'refused',
      suspectedBy: 'local1',
      confirmedBy: ['remote2', 'remote3'],
      probeMs: 104,
      suspicionMs: 12,
    }),
    {
      type: 'partition-suspected',
      atWallMs: nowWallMs + 1_500,
      partition: 'p1',
      reason: '4 of 9 members were lost within 0.3 s',
      reachable: 5,
      lost: 4,
      durationMs: null,
    },
  ]
  async function* stream(): AsyncGenerator<EventView> {
    for (const event of events) yield await Promise.resolve(event)
  }

  it('prints events and reports the end of the node', async () => {
    const process = new FakeProcess({ control: stream })
    expect(await process.run('members', '--watch')).toEqual({
      code: 0,
      stdout: [
        '12:00:10.000 member-joined    remote1 is a known member, alive (heard from local1)',
        '12:00:11.234 member-failed    remote1 failed: its port refuses connections; suspected by local1 after 104ms, confirmed by remote2 and remote3, declared by remote2 12ms later',
        '12:00:11.500 partition-suspected 4 of 9 members were lost within 0.3 s\n',
      ].join('\n'),
      stderr: 'The node has stopped.\n',
    })
    expect(process.requests).toEqual([{ method: 'events', snapshot: true }])
  })

  it('reports a node that ended unexpectedly', async () => {
    expect(
      await new FakeProcess({ wasKilled: true, control: stream }).run('members', '--watch'),
    ).toMatchObject({
      code: 3,
      stderr:
        'error: the node on /nil/.reedbase ended unexpectedly (ERR_NO_NODE)\nnext: Read the end of its log, then start it again with rdb start.\n',
    })
  })

  it('prints events that lead to the given state as JSON lines', async () => {
    const { stdout } = await new FakeProcess({ control: stream }).run(
      'members',
      '--watch',
      '--json',
      '--state',
      'failed',
    )
    expect(stdout).toBe(`${JSON.stringify(events[1])}\n`)
  })

  it('stops watching at Ctrl-C', async () => {
    const process: FakeProcess = new FakeProcess({
      control: async function* (_request, _target, signal) {
        yield await Promise.resolve(events[0])
        const aborted = new Promise((_resolve, reject) => {
          signal?.addEventListener('abort', () => reject(new Error('closed')))
        })
        process.signal('SIGINT')
        await aborted
      },
    })
    expect(await process.run('members', '--watch')).toMatchObject({ code: 130, stderr: '' })
  })
})

describe('db:nodes', () => {
  const view: NodesView = {
    database: 'users',
    pingIntervalMs: 30_000,
    thresholds: { cpuPercent: 80, memoryPercent: 90, latencyMs: 200 },
    nodes: [
      {
        timedOut: false,
        name: 'local1',
        peerId: 'a',
        type: 'local',
        state: 'alive',
        status: 'degraded',
        statusReason: 'CPU 95% exceeds threshold 80%',
        role: 'primary',
        lagMs: null,
        cpuPercent: 95,
        memoryPercent: 50,
        inFlight: 3,
        overloaded: true,
        drill: true,
        latencyMs: null,
        lastCheckWallMs: nowWallMs - 400,
      },
      {
        timedOut: false,
        name: 'remote1',
        peerId: 'b',
        type: 'remote',
        state: 'alive',
        status: 'healthy',
        statusReason: null,
        role: 'replica',
        lagMs: null,
        cpuPercent: 12.4,
        memoryPercent: 33.3,
        inFlight: 0,
        overloaded: false,
        drill: false,
        latencyMs: 45.4,
        lastCheckWallMs: nowWallMs - 12_000,
      },
      {
        name: 'remote2',
        peerId: 'c',
        type: 'remote',
        state: 'failed',
        status: 'unhealthy',
        statusReason: 'failed',
        role: 'replica',
        lagMs: null,
        cpuPercent: null,
        memoryPercent: null,
        inFlight: null,
        overloaded: false,
        drill: false,
        latencyMs: null,
        lastCheckWallMs: nowWallMs - 65_000,
        timedOut: true,
      },
    ],
  }

  it('keeps the lag at 80 columns', async () => {
    const nodes = view.nodes.map((node) => ({ ...node, lagMs: 1_500 }))
    const process = new FakeProcess({ terminal: true, control: () => ({ ...view, nodes }) })
    const { stdout } = await process.run('db:nodes', 'users')
    expect(stdout).toMatch(/Lag │[^]*1\.5s │[^]*Too narrow for/)
  })

  it('shows the lag of copies if a node reports one', async () => {
    const nodes = view.nodes.map((node, index) => ({ ...node, lagMs: index === 1 ? 1_500 : null }))
    const lines = (
      await new FakeProcess({ control: () => ({ ...view, nodes }) }).run('db:nodes', 'users')
    ).stdout
      .split('\n')
      .map((line) =>
        line
          .split('│')
          .map((cell) => cell.trim())
          .at(-3),
      )
    expect(lines.slice(4, 9).filter((cell) => cell !== undefined)).toEqual([
      'Lag',
      '–',
      '1.5s',
      '–',
    ])
  })

  it('prints a header, a table and a summary', async () => {
    expect((await new FakeProcess({ control: () => view }).run('db:nodes', 'users')).stdout).toBe(
      [
        'Database: users',
        'Measurement interval: 30s',
        'Thresholds: CPU 80%, memory 90%, latency 200ms',
        '┌──────────────────┬────────┬────────────────────┬─────┬────────┬───────────┬─────────┬────────────┐',
        '│ Location         │ Type   │ Status             │ CPU │ Memory │ In flight │ Latency │ Last check │',
        '├──────────────────┼────────┼────────────────────┼─────┼────────┼───────────┼─────────┼────────────┤',
        '│ local1 (primary) │ local  │ Overloaded (drill) │ 95% │    50% │         3 │       – │ now        │',
        '│ remote1          │ remote │ Healthy            │ 12% │    33% │         0 │    45ms │ 12s ago    │',
        '│ remote2          │ remote │ Unhealthy          │   – │      – │         – │ timeout │ 1m 5s ago  │',
        '└──────────────────┴────────┴────────────────────┴─────┴────────┴───────────┴─────────┴────────────┘',
        'local1: CPU 95% exceeds threshold 80%',
        'remote2: failed',
        'Summary: 3 nodes. Healthy: 1 (33%), Degraded: 0 (0%), Unhealthy: 1 (33%), Overloaded: 1 (33%)\n',
      ].join('\n'),
    )
  })

  it('fits a narrow terminal', async () => {
    const { stdout } = await new FakeProcess({
      control: () => view,
      terminal: true,
      columns: 42,
    }).run('db:nodes', 'users')
    expect(stdout).toMatch(/│ Location +│ Status +│/)
    expect(stdout.split('\n').filter((line) => /^[│┌├└]/.test(line) && line.length > 42)).toEqual(
      [],
    )
  })

  it('prints JSON', async () => {
    const process = new FakeProcess({ control: () => view })
    expect(JSON.parse((await process.run('db:nodes', 'users', '--json')).stdout)).toEqual(view)
    expect(process.requests).toEqual([{ method: 'nodes', database: 'users' }])
  })

  it('redraws the view until Ctrl-C with --watch', async () => {
    const process: FakeProcess = new FakeProcess({ terminal: true, control: () => view })
    const outcome = process.run('db:nodes', 'users', '--watch')
    while (process.stdout.text() === '')
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
    process.signal('SIGINT')
    const { code, stdout, stderr } = await outcome
    expect([code, stderr]).toEqual([130, ''])
    expect(stdout.startsWith('\u001b[?2026hDatabase: users\n')).toBe(true)
  })

  it('colours the status', async () => {
    expect(
      (await new FakeProcess({ color: true, control: () => view }).run('db:nodes', 'users')).stdout,
    ).toContain('<green>Healthy</green>')
  })
})

describe('drill', () => {
  const load = { cpuPercent: 95, memoryPercent: 50, inFlight: 0, overloaded: true, drill: true }

  it('starts and ends a drill', async () => {
    const process = new FakeProcess({
      control: ({ method }) =>
        method === 'drill-end' ? { ...load, cpuPercent: 7, overloaded: false, drill: false } : load,
    })
    expect(
      await process.run('drill', '--cpu', '95', '--memory', '50%', '--for', '2m'),
    ).toMatchObject({ code: 0 })
    await process.run('drill', '--end')
    expect(process.requests).toEqual([
      { method: 'drill-start', cpuPercent: 95, memoryPercent: 50, forMs: 120_000 },
      { method: 'drill-end' },
    ])
    expect(process.stdout.text()).toBe(
      'Drill for 2m 0s: this node reports CPU 95%, memory 50%; it counts as overloaded\nEnd it early with rdb drill --end.\nThe drill is over. Measured: CPU 7%, memory 50%\n',
    )
  })

  it('says how to end the drill of the node that was named', async () => {
    const process = new FakeProcess({ control: () => load })
    await process.run('drill', '--cpu', '95', '--data-dir', 'my node')
    expect(process.stdout.text()).toContain(
      "End it early with rdb drill --end --data-dir 'my node'.",
    )
  })

  it.each([
    [['drill'], 'a drill needs --cpu, --memory or both'],
    [['drill', '--cpu', '101'], '--cpu "101" is not a percentage from 0 to 100'],
    [['drill', '--cpu', '5', '--for', '30'], '--for "30" is not a duration'],
    [['drill', '--end', '--cpu', '5'], '--end excludes --cpu and --memory'],
    [['drill', '--cpu', '5', '--for', '25h'], 'from 1ms to 24h'],
  ])('refuses %j', async (args: string[], message) => {
    const process = new FakeProcess()
    const { code, stderr } = await process.run(...args)
    expect([code, process.requests]).toEqual([2, []])
    expect(stderr).toContain(message)
  })
})

describe('status', () => {
  const status: NodeStatusView = {
    peerId: '12D3KooWlocal1',
    name: 'local1',
    nameConflict: false,
    pid: 42,
    state: 'alive',
    version: '0.1.0',
    uptimeMs: 65_000,
    build: null,
    isHttpOpen: false,
    postgres: null,
    restart: null,
    settings: { version: 0, problems: [] },
    listedServers: [],
    refusedPrimaries: [],
    transactionsInDoubt: [],
    pauses: [],
    coordination: null,
    etcd: null,
    http: null,
    alerts: [],
    listen: { tcpMultiaddrs: ['/ip4/127.0.0.1/tcp/7400'], udp: '127.0.0.1:7400' },
    databases: [
      { problem: null, name: 'users', role: 'primary', engine: 'duckdb', ready: true, lagMs: null },
      {
        problem: null,
        name: 'orders',
        role: 'replica',
        isReadOnly: true,
        engine: 'duckdb',
        ready: false,
        lagMs: null,
      },
    ],
    load: { cpuPercent: 85, memoryPercent: 40, inFlight: 1, overloaded: true, drill: false },
    members: { joining: 0, alive: 3, suspect: 0, failed: 1, left: 0 },
    localHealth: { score: 0, max: 8 },
    counters: {
      membershipPingsSent: 1_204,
      membershipAcksReceived: 1_203,
      membershipPingsLost: 1,
      datagramsSent: 2_500,
      datagramsSentBytes: 512_340,
      datagramsDroppedForged: 2,
      datagramsDroppedReplayed: 1,
      partitionsSuspected: 1,
    },
    partition: null,
    quorum: { hasQuorum: true, reachable: 3, known: 4, needed: 3, policy: 'serve' },
  }

  it('names each avoided copy once, and does not call its own health good', async () => {
    const own = avoidedCopy({ database: 'users', name: 'local1', peerId: status.peerId })
    const problem = { reason: `it ${own.reason}`, nextStep: own.nextStep }
    const sick: NodeStatusView = {
      ...status,
      databases: status.databases.slice(0, 1).map((copy) => ({ ...copy, problem })),
      avoidedCopies: [own, avoidedCopy({ reason: 'answers slowly, so reads go to c' })],
    }
    const { stdout } = await new FakeProcess({ control: () => sick }).run('status')
    expect(stdout.split('\n').slice(2, 8)).toEqual([
      'Databases:  users (primary, duckdb)',
      '            users at local1: it is damaged (error 58P01), so reads go to c. Rebuild it.',
      '            shop at b: it answers slowly, so reads go to c. Rebuild it.',
      expect.stringMatching(/^Load/),
      expect.stringMatching(/^Quorum/),
      'Health:     impaired: the local copy of users is damaged (error 58P01), so reads go to c',
    ])
  })

  it('calls its health bad during an outage, and leaves the JSON as it is', async () => {
    const run = (...flags: string[]) =>
      new FakeProcess({ control: () => status, outages: ['users has no primary'] }).run(
        'status',
        ...flags,
      )
    expect((await run()).stdout).toContain('Health:     bad: users has no primary\nAlerts:')
    expect(JSON.parse((await run('--json')).stdout)).toEqual(status)
  })

  it('names the remedy while short reads overload the host', async () => {
    const databases = ['users', 'orders']
    const cheapReads = {
      databases,
      overload: { databases, readsPerSecond: 4_000, endedAgoMs: null },
    }
    const { stdout } = await new FakeProcess({ control: () => ({ ...status, cheapReads }) }).run(
      'status',
    )
    expect(stdout).toMatch(
      /overloaded\n +short reads of users and 1 more \(up to 4,000 a second\) .*servers=all\.\n/,
    )
  })

  it('prints the main fields, or JSON with all counters', async () => {
    expect((await new FakeProcess({ control: () => status }).run('status')).stdout).toBe(
      [
        'Name:       local1, alive',
        'Members:    3 alive, 1 failed',
        'Databases:  users (primary, duckdb), orders (read-only, duckdb, not ready)',
        'Load:       CPU 85%, memory 40%, 1 in flight, overloaded',
        'Quorum:     yes, 3 of 4 members here, 3 needed',
        'Health:     good (0 of 8)',
        'Alerts:     none',
        'PeerId:     12D3KooWlocal1',
        'Process:    42, version 0.1.0, up 1m 5s',
        'Listens on: /ip4/127.0.0.1/tcp/7400, udp 127.0.0.1:7400',
        'Probes:     1,204 pings, 1,203 acks, 1 lost; 0 indirect pings, 0 of them helped',
        'Suspicions: 0 raised here, 0 refuted, 0 about this node; 0 failures declared here',
        'Topology:   0 changes, 0 members found flapping, 1 partition suspected',
        'Gossip:     0 packets sent, 0 received; 0 announcements sent, 0 received; 0 syncs',
        'Datagrams:  2,500 sent (512 kB), 0 received (0 B), 3 dropped\n',
      ].join('\n'),
    )
    const stalled = { ...status, localHealth: { score: 3, max: 8 } }
    expect((await new FakeProcess({ control: () => stalled }).run('status')).stdout).toContain(
      'Health:     impaired (3 of 8): this node runs late or misses answers, so it waits 4 times as long before it suspects a member\n',
    )
    const cut: NodeStatusView = {
      ...status,
      partition: {
        partition: 'partition-2',
        sinceWallMs: nowWallMs,
        reachable: 2,
        away: 2,
        lost: 3,
      },
      quorum: { hasQuorum: false, reachable: 2, known: 5, needed: 3, policy: 'read-only' },
    }
    expect((await new FakeProcess({ control: () => cut }).run('status')).stdout).toContain(
      [
        'Quorum:     lost, 2 of 5 members here, 3 needed; this node refuses writes',
        'Health:     good (0 of 8)',
        'Alerts:     none',
        'Partition:  suspected since 12:00:10.000 (partition-2): 2 of 3 lost members are away, 2 are here',
      ].join('\n'),
    )
    const contested = { ...status, name: 'local1~abc123', nameConflict: true }
    expect((await new FakeProcess({ control: () => contested }).run('status')).stdout).toContain(
      'Name:       local1~abc123, alive; another member has the same name: give each node its own --name\n',
    )
    const alarmed: NodeStatusView = {
      ...status,
      alerts: [
        {
          rule: 'cpu',
          severity: 'critical',
          subject: '',
          summary: 'CPU is 97 %, above 90 %.',
          sinceWallMs: nowWallMs,
        },
        {
          rule: 'peerLatency',
          severity: 'warning',
          subject: 'far',
          summary: 'Far.',
          sinceWallMs: nowWallMs,
        },
      ],
    }
    expect((await new FakeProcess({ control: () => alarmed }).run('status')).stdout).toContain(
      'Alerts:     critical since 12:00:10.000: CPU is 97 %, above 90 %.\n            warning since 12:00:10.000: Far.\n',
    )
    const drilled = { ...status, load: { ...status.load, drill: true } }
    expect((await new FakeProcess({ control: () => drilled }).run('status')).stdout).toContain(
      'Load:       CPU 85%, memory 40%, 1 in flight (drill), overloaded\n',
    )
    expect(
      JSON.parse((await new FakeProcess({ control: () => status }).run('status', '--json')).stdout),
    ).toEqual(status)
  })

  it('prints settings of the mesh that fail here, even if etcd has lost all of them', async () => {
    const problem = { key: 'cpuThreshold', reason: 'gone from etcd', nextStep: 'Set it again.' }
    const printed = async (settings: NodeStatusView['settings']): Promise<string> =>
      (await new FakeProcess({ control: () => ({ ...status, settings }) }).run('status')).stdout
    expect(await printed({ version: 0, problems: [] })).not.toContain('Settings:')
    expect(await printed({ version: 0, problems: [problem] })).toContain(
      'Settings:   of the whole mesh, version 0\n            cpuThreshold: gone from etcd\n',
    )
  })
})
