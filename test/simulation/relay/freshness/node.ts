/**
 * A node around the scripted servers. Its databases, placement, routing, classifier and relay are
 * the product's own; its engines and its peer are made up. No other file here wires the product.
 */
import { loadModule, parseSync } from 'libpg-query'
import type { Random } from '../../../../src/base/core/random.ts'
import { MeshError, notStarted } from '../../../../src/base/errors.ts'
import { pause, type Clock } from '../../../../src/base/time/clock.ts'
import { LocalCopy } from '../../../../src/databases/local/local-copy.ts'
import { answerAbout } from '../../../../src/databases/writer/position-answers.ts'
import { coverageOf } from '../../../../src/engines/postgres/core/coverage.ts'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { ServerList } from '../../../../src/engines/postgres/server-list.ts'
import { StatementClassifier } from '../../../../src/engines/postgres/statements/classifier.ts'
import { readKinds } from '../../../../src/engines/postgres/statements/statement-kinds.ts'
import { CODE_QUERY } from '../../../../src/engines/postgres/statements/stored-code.ts'
import type { RelayDeps } from '../../../../src/postgres-relay/inspection.ts'
import { ServerTargets } from '../../../../src/postgres-relay/links/server-targets.ts'
import { RelaySession } from '../../../../src/postgres-relay/relay-session.ts'
import { Placement } from '../../../../src/queries/placement/placement.ts'
import { Waits } from '../../../../src/queries/placement/waits.ts'
import { Hedging } from '../../../../src/queries/routing/core/hedging.ts'
import { parseRoutingOptions } from '../../../../src/queries/routing/core/options.ts'
import { RetryBudget } from '../../../../src/queries/routing/core/retry-budget.ts'
import { StrategySet } from '../../../../src/queries/routing/core/strategies/registry.ts'
import { PeerDirectory } from '../../../../src/queries/routing/directory.ts'
import { ReadBalance } from '../../../../src/queries/routing/read-balance.ts'
import { ReadTimes } from '../../../../src/queries/routing/read-times.ts'
import { readPosition, type Position } from '../../../../src/query-protocol/core/position.ts'
import { testDatabases } from '../../../support/databases.ts'
import { GATEWAY } from '../../../support/routing.ts'
import { STORED_CODE, type Pool } from './connection.ts'
import { READS, type Login, type Program } from './programs.ts'
import { lsnOf, positionOf, SYSTEM, type Server, type Servers } from './servers.ts'

export interface Surroundings extends Pick<Program, 'layout' | 'isPrimaryFar'> {
  readonly servers: Servers
  readonly poolOf: (server: Server) => Pool
  readonly clock: Clock
  readonly random: Random
}

const DATABASE = 'db'
const REPLAY_WAITS_MS = [0, 10, 30, 60]
const ROUTING = parseRoutingOptions()
const ignore = () => undefined

await loadModule()
const parsed = new Map<string, ReturnType<typeof readKinds>>([['', []]])
const parser = {
  kinds: async (sql: string) => {
    try {
      if (!parsed.has(sql)) parsed.set(sql, readKinds(parseSync(sql)))
      return parsed.get(sql)
    } catch (error) {
      throw new MeshError('ERR_SQL', String(error))
    }
  },
}

function engineOf(server: Server, { servers, poolOf, clock, isPrimaryFar }: Surroundings) {
  const isPrimary = () => server === servers.primary
  const isReady = () => server.state !== 'down'
  const ask = async <T>(answer: () => T) => {
    while (server.state === 'silent')
      await new Promise<void>((resolve) => servers.listeners.push(resolve))
    return isReady() ? answer() : null
  }
  const lineage = () => ({ system: SYSTEM, timeline: server.timeline })
  const coverageAfterWait = async (text: string) => {
    for (const waitMs of REPLAY_WAITS_MS) {
      if (waitMs > 0) await pause(clock, waitMs)
      const coverage = await ask(() =>
        coverageOf(readPosition(text) as Position, {
          ...{ isPrimary: isPrimary(), lineage: lineage(), replayed: lsnOf(server.log.length) },
          ...{ newestTimeline: servers.primary.timeline, ends: servers.ends, endsBy: null },
        }),
      )
      if (coverage !== 'behind') return coverage
    }
    return 'behind'
  }
  const position = () => ask(() => positionOf(server))
  const lagMs = () => (!isReady() ? null : isPrimary() ? 0 : servers.stalenessMs)
  const classifier = new StatementClassifier(
    async (sql) => (sql === CODE_QUERY ? STORED_CODE : 'code'),
    parser as never,
  )
  const engine = {
    ...{ database: DATABASE, kind: 'postgres', isReady, lagMs, code: classifier.code },
    get role() {
      return isPrimary() ? 'primary' : 'replica'
    },
    get roundTripMs() {
      return isPrimary() && isPrimaryFar ? 40 : 1
    },
    failover: {
      report: () => {
        const state = isPrimary() ? 'primary' : 'standby'
        return isReady() ? { ...lineage(), state, startedUs: server.life } : null
      },
      isOrphaned: () => !isPrimary() && !servers.takesCommits,
      stalenessMs: () => (isPrimary() ? null : lagMs()),
      ...{ position, handlePrimary: ignore, followPosition: ignore },
    },
    watch: {
      get state() {
        return { isStopped: !isReady() && !servers.takesCommits }
      },
      wal: null,
      poll: async () => undefined,
    } as never,
    onChange: (listener) => (servers.listeners.push(listener), ignore),
    kindsOf: (sql, version) => classifier.kindsOf(sql, version),
    counts: () => ({ running: 0, waiting: 0 }),
    ping: async () => (await position()) !== null,
    currentPosition: position,
    receivedPosition: () => ask(() => positionOf({ ...server, log: servers.received })),
    whenPositionKnown: (finish) => void position().then(finish),
    commitsFor: async () => null,
    forgetProofs: ignore,
    defaults: {
      primary: () => null,
      unmatched: [],
      stamp: async () => null,
      read: async () => null,
      carry: async () => true,
    },
    standbys: async () => 'none' as const,
    reaches: async (text) => {
      if ((await coverageAfterWait(text)) !== 'has') return false
      const { timeline, lsn } = readPosition(text) as Position
      return timeline < server.timeline || lsn <= lsnOf(server.log.length)
    },
    awaitPosition: async (text) => {
      const coverage = await coverageAfterWait(text)
      if (coverage === 'has') return text.replace(/\/\d+/, `/${server.timeline}`)
      const details = { started: 'no', position: `${SYSTEM}/${server.timeline}/0/0` }
      if (coverage === 'lost') throw new MeshError('ERR_WRITE_LOST', 'a write is lost', { details })
      throw new MeshError('ERR_TOO_STALE', 'the copy is behind', {
        details: { started: 'no', reason: 'position' },
      })
    },
    borrow: async (receiver, signal, access) => {
      if (!isReady()) throw notStarted('ERR_NOT_SERVING', `${server.name} is down`)
      if (access === 'write' && !isPrimary()) throw notStarted('ERR_NOT_PRIMARY', 'a replica')
      return await poolOf(server).borrow(receiver, signal)
    },
  } satisfies Partial<PostgresEngine>
  return { engine: engine as unknown as PostgresEngine, classifier }
}

/** `own` is the server beside the node. The other one is beside a peer, or both are listed. */
async function databasesOf(own: Server | null, around: Surroundings) {
  const { servers, clock } = around
  const engines = new Map(servers.all.map((one) => [one, engineOf(one, around).engine]))
  if (own === null) {
    const byAddress = new Map([...engines].map(([{ name }, one]) => [`${name}:5432`, one]))
    const list = new ServerList(DATABASE, {
      ...{ resolve: async () => byAddress as never, open: async (one) => one as never },
      ...{ drainMs: 0, clock },
    })
    await list.servers.change({} as never)
    return { ...testDatabases({ clock, engines: [list] }), local: undefined }
  }
  const local = engines.get(own) as PostgresEngine
  const peer = new LocalCopy([...engines.values()].find((one) => one !== local) as PostgresEngine)
  const load = () => ({
    ...{ readyDatabases: peer.ready ? [DATABASE] : [], reportedAtMs: clock.nowMs() },
    lagsMs: peer.lagMs === null ? {} : { [DATABASE]: peer.lagMs },
  })
  const { databases, setMember } = testDatabases({
    ...{ clock, engines: [local], loads: { get: load as never } },
    roundTripMsTo: () => peer.engine.roundTripMs ?? 0,
    isStarved: () => clock.nowMs() % 2_000 < 1_000,
    askPosition: () =>
      peer.shown().then((position) => (position === null ? null : { position, ageMs: 0 })),
    askCommitted: () => peer.committed(),
    askShown: () => peer.shown(),
    askReached: (_, __, position) => peer.reaches(position),
    askAbout: async (_, __, about) => await answerAbout({ local: peer, reads: {} } as never, about),
    tunnels: {
      take: (_, asked, receiver, signal) =>
        peer.lend({ role: undefined, isReadOnly: undefined, ...asked, receiver, signal }),
    },
  })
  const announce = () => setMember('peer', [peer.offer(databases.get(DATABASE).primary) as never])
  servers.listeners.push(announce)
  announce()
  return { databases, local }
}

export async function startNode(around: Surroundings) {
  const { servers, layout, clock, random } = around
  const { replica, primary } = servers
  const own = { 'at the replica': replica, 'at the primary': primary, 'without a copy': null }[
    layout
  ]
  const { databases, local } = await databasesOf(own, around)
  databases.handleJoined()
  const latencyTo = (peerId: string) => databases.get(DATABASE).copyAt(peerId)?.roundTripMs ?? null
  const directory = new PeerDirectory({
    ...{ databases, clock, membership: { nameOf: String }, loads: { get: () => null } },
    health: { latencyTo, thresholds: () => ({}), assess: () => ({ status: 'healthy' }) },
    ...{ inFlightTo: () => 0, feedback: () => null, routeTo: () => null },
    refusals: { of: () => null },
  } as never)
  const views = {
    ...{ selfPeerId: 'self', databases, clock },
    peerViews: (name: string) => directory.peerViews(name),
    localView: (name: string) => {
      const { local: copy, listed } = databases.get(name)
      if (copy === null) return { ...GATEWAY, lagMs: null, listsServers: listed.length > 0 }
      const { role, ready, lagMs, stalenessMs, isOrphaned } = copy
      return { ...GATEWAY, role, ready, lagMs, stalenessMs, isOrphaned }
    },
  }
  const thresholdsFor = () => ({ memoryPercent: 90 })
  const needsRelief = () => true
  const monitor = {
    cores: 8,
    memoryPercent: 0,
    strain: { waitMs: 0 },
    thresholdsFor,
    needsRelief,
  }
  const readTimes = new ReadTimes({ ...views, monitor: monitor as never, options: ROUTING })
  const [byName, retryBudget] = [new StrategySet({ random }), new RetryBudget()]
  const partitions = { allows: () => true, refusalOf: () => null }
  const placement = new Placement({
    ...{ ...views, ...partitions, self: GATEWAY, routing: ROUTING, random, readTimes, retryBudget },
    ...{ hedging: new Hedging(), waits: new Waits(clock) },
    ...{ peerName: String, latencyTo, routeTo: () => null, requestProbes: ignore },
    ...{ forward: ignore as never, onDispatch: ignore, onOutcome: ignore, onDelivered: ignore },
    ping: async (peerId) => await databases.listedAt(peerId)?.ping(),
    balance: new ReadBalance({ ...views, coresFor: () => 8 }),
    strategies: () => ({ standard: byName.get('nearest'), byName }),
    sessions: { warmed: (all: unknown) => all, targetOf: () => null, handleQuery: ignore } as never,
  })
  const inspection = {
    ...{
      peerId: 'self',
      name: 'self',
      clock,
      publish: ignore,
      pauses: { has: () => false, versionOf: () => 0 },
    },
    postgresServers: new ServerTargets({
      ...{ ...views, placement, readTimes, partitions, refusals: { handleRefusal: ignore } },
      classifier: engineOf(primary, around).classifier,
    }),
    postgresClients: { codeVersions: { at: async () => 'code' } },
    engineOf: () => local,
    followRelayed: () => ({ handleBusy: ignore, handleEnd: ignore, handleQuiet: ignore }),
  }
  const connect = ({ isReadOnly, settings }: Login, output: RelayDeps['output']) => {
    const named = Object.entries(settings).map(([name, value]) => [`reedbase.${name}`, value])
    return new RelaySession({
      ...{ inspection: inspection as never, output, processId: 1 },
      rights: isReadOnly ? ({ client: 'reader', databases: 'all', writes: false } as never) : null,
      login: { database: DATABASE, user: 'test', settings: new Map(named as never) },
    })
  }
  /** Makes all statements known as short reads, also those that are none. */
  const recordTimes = () => {
    const known = { database: DATABASE, isRead: true, durationMs: 2, running: 1 }
    const copies = [views.localView(DATABASE), ...views.peerViews(DATABASE)]
    for (const sql of [...Object.values(READS), 'INSERT INTO t VALUES (1)'])
      for (const { peerId } of [...copies, ...copies, ...copies])
        readTimes.handleEnd({ ...known, peerId, sql })
  }
  return { own, connect, recordTimes }
}
