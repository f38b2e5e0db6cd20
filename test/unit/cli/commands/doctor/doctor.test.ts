import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { addKey } from '../../../../../src/mesh/membership/keys/keyring-file.ts'
import type { Finding } from '../../../../../src/cli/commands/doctor/finding.ts'
import { examineFolder } from '../../../../../src/cli/commands/doctor/folder-checks.ts'
import {
  udpBufferFinding,
  yearFinding,
} from '../../../../../src/cli/commands/doctor/host-checks.ts'
import {
  meshFindings,
  type MeshAnswers,
} from '../../../../../src/cli/commands/doctor/mesh-checks.ts'
import {
  advertiseFinding,
  loopbackFinding,
  portFindings,
  seedFindings,
  seedTarget,
} from '../../../../../src/cli/commands/doctor/network-checks.ts'
import { problemOfAvoided } from '../../../../../src/databases/copy-problems.ts'
import type { ListedServerView } from '../../../../../src/databases/views.ts'
import { avoidedCopy } from '../../../../support/avoided-copy.ts'
import type { NodeStatusView } from '../../../../../src/node/status-view.ts'
import type { MemberView, ReachabilityView } from '../../../../../src/mesh/membership/views.ts'
import type { KeysView } from '../../../../../src/mesh/membership/keys/views.ts'
import { FakeProcess } from '../../fake-context.ts'
import { hasAddress } from '../../../../support/system.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-doctor-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

const brief = (findings: readonly Finding[]): string[] =>
  findings.map(({ area, level, text }) => `${level} ${area}: ${text}`)
const bad = (findings: readonly Finding[]): Finding[] =>
  findings.filter(({ level }) => level !== 'ok')

describe('doctor: data folder', () => {
  it('reports no problem if all is well', async () => {
    await addKey(join(folder, 'data'), new Uint8Array(32), { use: true })
    const state = await examineFolder(join(folder, 'data'))
    expect([state.exists, state.isLocked, state.isAnswering]).toEqual([true, false, false])
    expect(brief(bad(state.findings))).toEqual([
      'warn node: no node is running here, so checks that need one were skipped',
    ])
  })

  it('reports permissions that let other users in, with the command that fixes them', async () => {
    await addKey(folder, new Uint8Array(32), { use: true })
    await chmod(folder, 0o755)
    await chmod(join(folder, 'keyring'), 0o644)
    const findings = bad((await examineFolder(folder)).findings)
    expect(findings).toContainEqual(
      expect.objectContaining({
        area: 'data folder',
        level: 'warn',
        remedy: `chmod 700 ${folder}`,
      }),
    )
    expect(findings).toContainEqual(
      expect.objectContaining({
        area: 'permissions',
        level: 'fail',
        text: `other users can open ${join(folder, 'keyring')} (mode 0644)`,
        remedy: expect.stringContaining(`chmod 600 ${folder}/keyring`) as string,
      }),
    )
    expect(findings).toContainEqual(expect.objectContaining({ area: 'keys', level: 'fail' }))
  })

  it('reports files that a crashed node left behind', async () => {
    await chmod(folder, 0o700)
    await writeFile(
      join(folder, 'node.json'),
      JSON.stringify({
        pid: 999_999,
        peerId: 'p',
        name: 'n',
        startedWallMs: 1,
        version: '0',
        tcpMultiaddrs: [],
        udp: '127.0.0.1:1',
        socketPath: join(folder, 'node.sock'),
      }),
    )
    expect(brief((await examineFolder(folder)).findings)).toContain(
      'warn node: process 999999 ended unexpectedly',
    )
    await writeFile(join(folder, 'node.json'), '{')
    expect(brief((await examineFolder(folder)).findings)).toContain(
      `fail data folder: ${join(folder, 'node.json')} is damaged`,
    )
  })

  it('reports a missing folder and a file in its place', async () => {
    expect(brief((await examineFolder(join(folder, 'none'))).findings)).toEqual([
      `warn data folder: ${join(folder, 'none')} does not exist yet`,
    ])
    await writeFile(join(folder, 'file'), '')
    expect(brief((await examineFolder(join(folder, 'file'))).findings)).toEqual([
      `fail data folder: ${join(folder, 'file')} is not a folder`,
    ])
  })
})

describe('doctor: host', () => {
  it('reports a clock with an impossible year', () => {
    expect([
      yearFinding(0).level,
      yearFinding(Date.UTC(2026, 1)).level,
      yearFinding(Date.UTC(2200, 1)).level,
    ]).toEqual(['fail', 'ok', 'fail'])
  })

  it('reports a small UDP buffer', async () => {
    await writeFile(join(folder, 'small'), '212992\n')
    await writeFile(join(folder, 'large'), '4194304\n')
    expect([
      (await udpBufferFinding(join(folder, 'small')))?.remedy,
      (await udpBufferFinding(join(folder, 'large')))?.level,
      await udpBufferFinding(join(folder, 'none')),
    ]).toEqual(['sysctl -w net.core.rmem_max=1048576', 'ok', null])
  })
})

describe('doctor: network', () => {
  const welcome = (): Promise<void> => Promise.resolve()

  it('reports whether a port is free and whether a seed accepts connections', async () => {
    const server = createServer()
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve)
    })
    const { port } = server.address() as { port: number }
    const taken = await portFindings({ host: '127.0.0.1', port })
    const there = await seedFindings([`127.0.0.1:${port}`], welcome)
    await new Promise((resolve) => {
      server.close(resolve)
    })
    expect(taken.map(({ level, remedy }) => [level, remedy])).toEqual([
      ['fail', `Find it with ss -ltnp 'sport = :${port}', or choose another port with --listen.`],
      ['ok', null],
    ])
    expect([
      brief(there),
      (await portFindings({ host: '127.0.0.1', port })).map(({ level }) => level),
    ]).toEqual([[`ok reachability: the seed 127.0.0.1:${port} lets this node in`], ['ok', 'ok']])
    expect(brief(await seedFindings([`127.0.0.1:${port}`], welcome))).toEqual([
      `fail reachability: the seed 127.0.0.1:${port} refuses connections: no node listens on port ${port}`,
    ])
  })

  it('lets a node replace a taken default port, but not one that the user named', async () => {
    const server = createServer()
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve)
    })
    const listen = { host: '127.0.0.1', port: (server.address() as { port: number }).port }
    const found = [await portFindings(listen, false), await portFindings(listen, true)]
    await new Promise((resolve) => {
      server.close(resolve)
    })
    expect(found.map((findings) => bad(findings).length)).toEqual([0, 1])
    expect(brief(found[0] ?? [])).toEqual([
      `ok ports: port ${listen.port} on 127.0.0.1 is taken, so the node uses the next free one`,
    ])
  })

  it.each([
    ['a seed elsewhere', '127.0.0.1', '10.0.0.9:7400', '10.0.0.2', '--listen 10.0.0.2:7400'],
    ['a seed on this host', '127.0.0.1', '10.0.0.2:7400', '10.0.0.2', null],
    ['a seed on loopback', '127.0.0.1', '127.0.0.1:7401', '127.0.0.1', null],
    ['an address for others', '10.0.0.2', '10.0.0.9:7400', '10.0.0.2', null],
  ])('compares the own address with %s', async (_what, host, seed, own, remedy) => {
    const finding = await loopbackFinding(
      { listen: { host, port: 7400 }, advertise: null, seeds: [seed] },
      () => Promise.resolve(own),
    )
    expect(finding?.remedy ?? null).toEqual(
      remedy === null ? null : `Use the address that the seed reaches: ${remedy}`,
    )
  })

  it('connects to the advertised address', async ({ skip }) => {
    skip(!(await hasAddress('127.0.0.2')), 'this system has no 127.0.0.2')
    const listen = { host: '127.0.0.1', port: 0 }
    const levels = await Promise.all(
      ['127.0.0.1', '127.0.0.2'].map((host) =>
        advertiseFinding({ listen, advertise: { host, port: null } }),
      ),
    )
    expect(levels.map((finding) => finding?.level)).toEqual(['ok', 'warn'])
  })

  it.each([
    ['10.0.0.1:7400', '10.0.0.1', 7400],
    ['dns:mesh.local:7400', 'mesh.local', 7400],
    ['[::1]:7400', '::1', 7400],
    ['/ip4/10.0.0.1/tcp/7400/p2p/12D3', '10.0.0.1', 7400],
    ['/dns4/a.example/tcp/1', 'a.example', 1],
  ])('reads the seed %s', (seed, host, port) => {
    expect(seedTarget(seed)).toEqual({ host, port })
  })
})

const status = {
  name: 'local1',
  version: '0.1.0',
  listen: { tcpMultiaddrs: ['/ip4/10.0.0.1/tcp/7400'], udp: '10.0.0.1:7400' },
  http: null,
  alerts: [],
  listedServers: [],
  refusedPrimaries: [],
  transactionsInDoubt: [],
  pauses: [],
  nameConflict: false,
  partition: null,
  localHealth: { score: 0, max: 8 },
  quorum: { hasQuorum: true, reachable: 3, known: 3, needed: 2, policy: 'serve' },
  databases: [{ name: 'users', ready: true }],
  load: { cpuPercent: 1, memoryPercent: 1, overloaded: false, drill: false },
} as unknown as NodeStatusView
const member = (name: string, clockAheadMs: number | null, record: object = {}): MemberView =>
  ({
    name,
    state: 'alive',
    clockAheadMs,
    record: { softwareVersion: '0.1.0', wireVersion: 1, databases: [], ...record },
  }) as unknown as MemberView
const key = (name: string, changes: object = {}): KeysView['members'][number] => ({
  peerId: name,
  name,
  isUp: true,
  fingerprints: ['a'],
  problem: null,
  agrees: true,
  ...changes,
})
const path = (name: string, finding: string): ReachabilityView['paths'][number] =>
  ({
    name,
    state: 'alive',
    denied: false,
    finding,
    udp: '10.0.0.2:7400',
  }) as unknown as ReachabilityView['paths'][number]
const answers = (changes: Partial<MeshAnswers> = {}): MeshAnswers => ({
  status,
  databases: [],
  members: [member('local1', null), member('b', 3), member('c', -4)],
  keys: {
    retired: [],
    unused: [],
    fingerprints: ['a'],
    removed: [],
    members: [key('b'), key('c')],
  },
  pathChecks: [],
  reachability: {
    name: 'local1',
    peerId: 'a',
    paths: [path('b', 'direct'), path('c', 'direct')],
    mesh: { answered: 3, silent: [], degraded: [], omitted: 0 },
  },
  ...changes,
})
const judged = (changes: Partial<MeshAnswers> = {}): Finding[] =>
  bad(meshFindings(answers(changes), { version: '0.1.0' }))

describe('doctor: mesh', () => {
  it('blames no firewall for a node on loopback', () => {
    const listen = { ...status.listen, udp: '127.0.0.1:7400' }
    const reachability = { ...answers().reachability, paths: [path('b', 'stream-only')] }
    expect(judged({ status: { ...status, listen }, reachability })).toMatchObject([
      { remedy: 'Listen on the addresses of this host: rdb restart --listen 0.0.0.0:7400' },
    ])
  })

  it('compares no keys where nodes have none', () => {
    const silent = key('b', { fingerprints: null, problem: 'The stream was reset by the peer.' })
    const members = [silent]
    expect(
      judged({ keys: { retired: [], unused: [], fingerprints: ['a'], removed: [], members } }),
    ).toHaveLength(1)
    expect(
      judged({ keys: { retired: [], unused: [], fingerprints: [], removed: [], members } }),
    ).toEqual([])
  })

  it('reports no problem if all is well', () => {
    expect(brief(meshFindings(answers(), { version: '0.1.0' }))).toEqual([
      'ok ports: the node listens on /ip4/10.0.0.1/tcp/7400, udp 10.0.0.1:7400',
      'ok mesh: quorum: 3 of 3 members are here',
      'ok versions: all 3 members run version 0.1.0, protocol version 1',
      'ok clock: agrees with 2 other members within 2s',
      'ok keys: all 2 other members have the same keys',
      'ok reachability: all 2 other members and this node reach each other over UDP and TCP',
    ])
  })

  it.each<[string, Partial<MeshAnswers>, string]>([
    [
      'a setting that etcd has lost',
      {
        status: {
          ...status,
          settings: {
            version: 0,
            problems: [
              { key: 'cpuThreshold', reason: 'gone from etcd', nextStep: 'Set it again.' },
            ],
          },
        },
      },
      "warn settings: the mesh's setting cpuThreshold does not apply here: gone from etcd",
    ],
    [
      'a clock that is off there',
      { members: [member('b', 3), member('c', -40_000)] },
      'fail clock: clocks differ: c is 40s ahead',
    ],
    [
      'a clock that is off here',
      { members: [member('b', 5_000), member('c', 5_100)] },
      'warn clock: the clock of this host is 5s ahead of those of 2 of 2 other members',
    ],
    [
      'versions',
      { members: [member('b', 1), member('c', 1, { softwareVersion: '0.2.0' })] },
      'warn versions: members run different versions: b 0.1.0, c 0.2.0',
    ],
    [
      'builds of one version',
      {
        members: [
          member('b', 1, { softwareBuild: '240a9c54' }),
          member('c', 1, { softwareBuild: 'ebb01667' }),
        ],
      },
      'warn versions: members run different versions: b 0.1.0+240a9c54, c 0.1.0+ebb01667',
    ],
    [
      'keys',
      {
        keys: {
          retired: [],
          unused: [],
          fingerprints: ['a'],
          removed: [],
          members: [key('b', { agrees: false }), key('c')],
        },
      },
      'fail keys: b has other keys than this node, or another key in use',
    ],
    [
      'keys that nobody reported',
      {
        keys: {
          retired: [],
          unused: [],
          fingerprints: ['a'],
          removed: [],
          members: [key('b', { fingerprints: null, problem: 'timed out' })],
        },
      },
      'warn keys: b: timed out',
    ],
    [
      'UDP that is blocked',
      { reachability: { ...answers().reachability, paths: [path('b', 'stream-only')] } },
      'fail reachability: b answers over TCP, but not over UDP',
    ],
    [
      'paths elsewhere',
      {
        reachability: {
          ...answers().reachability,
          mesh: {
            answered: 3,
            silent: [],
            omitted: 0,
            degraded: [{ from: 'b', to: 'c', finding: 'none', forMs: 1, lostInARow: 9 }],
          },
        },
      },
      'warn reachability: 1 path between members is degraded: b → c none',
    ],
    [
      'loneliness',
      { reachability: { ...answers().reachability, paths: [] } },
      'warn reachability: this node knows no other member',
    ],
    [
      'a lost quorum',
      { status: { ...status, quorum: { ...status.quorum, reachable: 1, hasQuorum: false } } },
      'fail mesh: quorum lost: 1 of 3 members are here, 2 are needed',
    ],
    [
      'another version of the node',
      { status: { ...status, version: '0.0.9' } },
      'warn versions: the node runs version 0.0.9, but this command is version 0.1.0',
    ],
    [
      'another build of the node',
      { status: { ...status, build: 'ebb01667' } },
      'warn versions: the node runs version 0.1.0+ebb01667, but this command is version 0.1.0',
    ],
    [
      'a database that is not ready',
      {
        status: {
          ...status,
          databases: [
            { ...status.databases[0], name: 'users', ready: false },
          ] as NodeStatusView['databases'],
        },
      },
      'fail databases: users is not ready on this node',
    ],
    [
      'two primaries',
      {
        members: ['b', 'c'].map((name) =>
          member(name, 1, {
            databases: [{ name: 'users', role: 'primary', engine: 'duckdb' }],
          }),
        ),
      },
      'fail databases: users has 2 primaries, whose data drift apart: b, c',
    ],
    [
      'why a database is not ready',
      {
        status: {
          ...status,
          databases: [
            {
              ...status.databases[0],
              name: 'users',
              ready: false,
              problem: { reason: 'the server of users does not answer', nextStep: 'Correct it.' },
            },
          ] as NodeStatusView['databases'],
        },
      },
      'fail databases: the server of users does not answer',
    ],
    [
      'a replica that has lost its primary',
      {
        status: {
          ...status,
          databases: [
            {
              ...status.databases[0],
              name: 'users',
              problem: { reason: 'its data are old', nextStep: 'Start the primary.' },
            },
          ] as NodeStatusView['databases'],
        },
      },
      'warn databases: users on this node: its data are old',
    ],
  ])('reports %s', (_what, changes, text) => {
    const findings = judged(changes)
    expect(brief(findings)).toEqual([text])
    expect(findings.every(({ remedy }) => remedy !== null)).toBe(true)
  })
})

describe('doctor: alerts', () => {
  it('reports an outage before its alert fires', () => {
    expect(judged({ status: { ...status, tokenProblem: 'it was restored' } })).toMatchObject([
      { level: 'fail', remedy: expect.stringContaining('rdb coordination:raise-tokens') },
    ])
  })

  it('lists those about disks and certificates, without drills', () => {
    const alert = (rule: string, changes: object = {}): NodeStatusView['alerts'][number] =>
      ({
        rule,
        severity: 'critical',
        summary: `${rule}. Mend it.`,
        ...changes,
      }) as unknown as NodeStatusView['alerts'][number]
    const alerts = [
      alert('disk'),
      alert('certificate', { severity: 'warning' }),
      alert('disk', { summary: 'Fire drill: nothing is wrong.' }),
      alert('cpu'),
    ]
    expect(brief(judged({ status: { ...status, alerts } }))).toEqual([
      'fail alerts: disk. Mend it.',
      'warn alerts: certificate. Mend it.',
    ])
  })
})

describe('doctor: overloaded node', () => {
  const overloaded = { ...status, load: { ...status.load, overloaded: true } }
  const remedies = (changes: Partial<MeshAnswers>): Array<string | null> =>
    judged({ status: overloaded, ...changes })
      .filter(({ area }) => area === 'mesh')
      .map(({ remedy }) => remedy)

  it('mentions forwarding only if a peer can take queries', () => {
    const self = member('a', null, {
      databases: [{ name: 'users', role: 'primary', engine: 'duckdb' }],
    })
    const copy = member('b', 1, {
      databases: [{ name: 'users', role: 'replica', engine: 'duckdb' }],
    })
    expect(remedies({ members: [{ ...self, local: true }] })).toEqual([
      'Check its load with rdb top; its queries stay, since no peer can take them.',
    ])
    expect(
      remedies({
        members: [
          { ...self, local: true },
          { ...copy, status: 'healthy', denied: false },
        ],
      }),
    ).toEqual(['Check its load with rdb top; a share of its reads goes to peers.'])
    const cheapReads = { databases: ['users'], overload: null }
    const members = [
      { ...self, local: true },
      { ...copy, status: 'healthy' as const, denied: false },
    ]
    expect(remedies({ members, status: { ...overloaded, cheapReads } })).toEqual([
      expect.stringContaining('its short reads stay'),
    ])
  })

  it('names the remedy for an overload by short reads, also after its end', () => {
    const overload = { databases: ['users'], readsPerSecond: 4_000, endedAgoMs: 40_000 }
    const found = judged({ status: { ...status, cheapReads: { databases: [], overload } } })
    expect(found.map(({ text, remedy }) => `${text} ${remedy}`)).toEqual([
      expect.stringMatching(/^short reads of users .* until 40s ago.*users\?servers=all'$/),
    ])
  })
})

it('doctor names each avoided copy once: its own, that of a peer, and a listed server', () => {
  const own = avoidedCopy({ name: 'a', reason: 'answers slowly, so reads go to c' })
  const server = avoidedCopy({ name: 'db2:5432', reason: 'gives no connection, so reads go to c' })
  const { reason: statusReason, nextStep } = problemOfAvoided(server)
  const listed = { database: 'shop', name: server.name, ready: true, statusReason, nextStep }
  const sick: NodeStatusView = {
    ...status,
    databases: [
      {
        name: 'shop',
        role: 'replica',
        engine: 'postgres',
        ready: true,
        lagMs: null,
        problem: problemOfAvoided(own),
      },
    ],
    listedServers: [listed as ListedServerView],
    avoidedCopies: [own, avoidedCopy(), server],
  }
  expect(judged({ status: sick }).map(({ text }) => text)).toEqual([
    'the copy of shop at a answers slowly, so reads go to c',
    'the copy of shop at b is damaged (error 58P01), so reads go to c',
    'the copy of shop at db2:5432 gives no connection, so reads go to c',
  ])
})

describe('rdb doctor', () => {
  it('exits with 1 and a remedy if a check fails', async () => {
    await mkdir(join(folder, 'data'), { mode: 0o700 })
    await writeFile(join(folder, 'data', 'keyring'), 'nonsense', { mode: 0o600 })
    const { code, stdout } = await new FakeProcess({ env: { REEDBASE_LISTEN: '127.0.0.1:0' } }).run(
      'doctor',
      '--data-dir',
      join(folder, 'data'),
      '--json',
    )
    const report = JSON.parse(stdout) as {
      ok: boolean
      counts: Record<string, number>
      findings: Finding[]
    }
    expect([code, report.ok, report.counts['fail']]).toEqual([1, false, 1])
    expect(report.findings.find(({ level }) => level === 'fail')).toMatchObject({
      area: 'keys',
      remedy: expect.stringContaining('Copy the keyring from a healthy node') as string,
    })
  })

  it('exits with 0 if there are only warnings', async () => {
    const { code, stdout } = await new FakeProcess({ env: { REEDBASE_LISTEN: '127.0.0.1:0' } }).run(
      'doctor',
      '--data-dir',
      join(folder, 'none'),
    )
    expect(code).toBe(0)
    expect(stdout).toMatch(/findings: no failures, [1-9]/)
    expect(stdout).toContain(
      `→ Create it with a cluster key: rdb keys:generate --data-dir ${join(folder, 'none')}`,
    )
  })

  describe('with a stopped node', () => {
    const lastStart = async (
      args: readonly string[],
      env: Readonly<Record<string, string>> = {},
    ): Promise<string> => {
      const dataDir = join(folder, 'data')
      await mkdir(dataDir, { mode: 0o700 })
      await writeFile(
        join(dataDir, 'start.json'),
        JSON.stringify({ args, cwd: folder, env, withheld: [], logFile: null }),
      )
      return dataDir
    }

    it('checks the ports of the last start and suggests a restart', async ({ skip }) => {
      skip(!(await hasAddress('127.0.0.2')), 'this system has no 127.0.0.2')
      const dataDir = await lastStart(['--listen=127.0.0.2:0', '--name=two'])
      const { code, stdout } = await new FakeProcess({
        env: { REEDBASE_LISTEN: '127.0.0.1:0' },
      }).run('doctor', '--data-dir', dataDir)
      expect(code).toBe(0)
      expect(stdout).toMatch(/ok +ports +any free port of 127\.0\.0\.2\n/)
      expect(stdout).toContain(`→ rdb restart --data-dir ${dataDir}\n`)
      expect(stdout).toContain('the options of the last start are valid')
    })

    it('reads the variables of the last start, unless a file is named', async ({ skip }) => {
      skip(!(await hasAddress('127.0.0.2')), 'this system has no 127.0.0.2')
      const dataDir = await lastStart([], { REEDBASE_LISTEN: '127.0.0.2:0' })
      await writeFile(join(folder, 'other.yaml'), 'listen: "[::1]:0"\n')
      expect((await new FakeProcess().run('doctor', '--data-dir', dataDir)).stdout).toContain(
        'any free port of 127.0.0.2\n',
      )
      expect(
        (
          await new FakeProcess().run(
            'doctor',
            '--data-dir',
            dataDir,
            '--config',
            join(folder, 'other.yaml'),
          )
        ).stdout,
      ).toContain('any free port of ::1\n')
    })

    it('reports an invalid option of the last start', async () => {
      const dataDir = await lastStart(['--gone=1'])
      expect(await new FakeProcess().run('doctor', '--data-dir', dataDir)).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(
          /fail +configuration +start\.json: unknown option '--gone=1'/,
        ) as string,
      })
      await writeFile(join(dataDir, 'start.json'), '{')
      expect(
        (
          await new FakeProcess({ env: { REEDBASE_LISTEN: '127.0.0.1:0' } }).run(
            'doctor',
            '--data-dir',
            dataDir,
          )
        ).stdout,
      ).toMatch(/fail +data folder +\S+start\.json is damaged\n/)
    })
  })

  it('checks the node that --node chooses, not the current folder', async () => {
    // In this test, a node has the name of its folder.
    await mkdir(join(folder, 'b'), { mode: 0o700 })
    await writeFile(join(folder, 'b', 'reedbase.yaml'), 'listen: 127.0.0.1:0\n')
    await writeFile(join(folder, 'other.yaml'), 'listen: 127.0.0.1:0\n')
    for (const more of [[], ['--config', join(folder, 'other.yaml')]]) {
      const { stdout } = await new FakeProcess({ cwd: folder }).run(
        'doctor',
        '--node',
        'b',
        ...more,
      )
      expect(stdout).toContain(`${join(folder, 'b')}, mode 0700`)
      expect(stdout).not.toContain('.reedbase')
    }
  })

  it('checks the data folder that a named configuration sets', async () => {
    await mkdir(join(folder, 'c'), { mode: 0o700 })
    await writeFile(join(folder, 'c.yaml'), 'listen: 127.0.0.1:0\ndataDir: c\n')
    const { stdout } = await new FakeProcess({ cwd: folder }).run('doctor', '--config', 'c.yaml')
    expect(stdout).toContain(`${join(folder, 'c')}, mode 0700`)
  })

  it('reads the configuration in the data folder by default', async () => {
    await mkdir(join(folder, 'data'), { mode: 0o700 })
    await writeFile(join(folder, 'data', 'reedbase.yaml'), 'listen: 127.0.0.1:0\n')
    const { stdout } = await new FakeProcess().run('doctor', '--data-dir', join(folder, 'data'))
    expect(stdout).toContain(`${join(folder, 'data', 'reedbase.yaml')} is valid`)
    expect(stdout).toMatch(/ok +ports +any free port of 127\.0\.0\.1/)
  })

  it('reports an invalid configuration', async () => {
    await writeFile(join(folder, 'c.yaml'), 'listn: 1\n')
    const { code, stdout } = await new FakeProcess().run(
      'doctor',
      '--config',
      join(folder, 'c.yaml'),
      '--data-dir',
      join(folder, 'none'),
    )
    expect(code).toBe(1)
    expect(stdout).toMatch(
      /fail +configuration .*c\.yaml:1 listn is not an option; did you mean listen\?/,
    )
  })
})
