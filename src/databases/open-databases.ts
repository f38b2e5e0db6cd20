/** Opens the owners of the databases, and connects them to membership and load reports. */
import type { PlaneDeps } from '../base/plane.ts'
import type { LatencyPlane } from '../mesh/latency/open-latency.ts'
import type { LoadPlane } from '../mesh/load/open-load.ts'
import type { OverloadOptions } from '../mesh/load/options.ts'
import type { MemberEvent } from '../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import type { MessagesPlane } from '../mesh/messages/open-messages.ts'
import type { ReceivedMessage } from '../mesh/messages/types.ts'
import { censusOf } from './copies/outage/census.ts'
import { followStoppedNodes } from './copies/stopped-nodes.ts'
import { Databases, type DatabasesDeps } from './databases.ts'
import type { Engines } from './local/open-engines.ts'
import type { DatabasesOptions } from './options.ts'
import type { TunnelsPlane } from './tunnels/open-tunnels.ts'
import { answerAbout } from './writer/position-answers.ts'
import { PositionRequests } from './writer/position-requests.ts'
import { answerLines, QUESTIONS_PROTOCOL } from './writer/question-lines.ts'
import { loadPrimaryMemories, savePrimaryMemories } from './writer/primaries-file.ts'
import {
  decodePositionRequest,
  POSITION_BYTES_MAX,
  POSITION_PROTOCOL,
  POSITION_TYPE,
  type PositionRequest,
} from './writer/wire/position.ts'

const WITH_NEW_RECORD: ReadonlySet<MemberEvent['type']> = new Set([
  'member-joined',
  'member-updated',
  'member-refuted',
  'member-returning',
])

/** A peer has one, and may open the next before the end of the last has arrived here. */
const LINES_PER_PEER_MAX = 4

export interface OpenDatabasesDeps extends PlaneDeps {
  readonly options: Pick<OverloadOptions, 'loadIntervalMs'> &
    Pick<DatabasesOptions, 'databases' | 'allDatabases'> & {
      readonly queryTransport: 'auto' | 'libp2p'
    }
  readonly engines: Pick<Engines, 'engines'>
  readonly membership: MembershipPlane
  readonly messages: Pick<MessagesPlane, 'product'>
  readonly load: LoadPlane
  readonly tunnels: Pick<TunnelsPlane, 'toPeers' | 'served'>
  readonly defer?: DatabasesDeps['defer']
  readonly latency: Pick<LatencyPlane, 'health' | 'peers' | 'twoHop'>
}

export async function openDatabases(deps: OpenDatabasesDeps): Promise<Databases> {
  const { options, engines, membership, load, latency, dataDir, clock, log } = deps
  const { mesh, nameOf } = membership
  const messages = deps.messages.product
  const memories = await loadPrimaryMemories(dataDir, log)
  // The written position tells the lag of a replica; the other questions serve reads.
  const count = (peerId: string, { database, about }: PositionRequest, bytes: number): void =>
    mesh.traffic.handleRequest(peerId, about === null ? 'replication' : 'queries', database, bytes)
  const openLine =
    options.queryTransport === 'auto'
      ? (peerId: string) => mesh.openAlone(peerId, QUESTIONS_PROTOCOL)
      : undefined
  const positions = new PositionRequests({ mesh, messages, openLine, nameOf, count, clock, log })
  const databases = new Databases({
    self: membership.self,
    members: membership.members,
    isAllowed: membership.access.isAllowed,
    engines: engines.engines.values(),
    readSettings: new Map(options.databases.map((database) => [database.name, database])),
    discovers: options.allDatabases !== undefined,
    monitor: load.monitor,
    loads: load.peers,
    tunnels: deps.tunnels.toPeers,
    defer: deps.defer,
    isInDrill: () => load.monitor.drill,
    isStarved: (database) => load.monitor.isStarved(database),
    isPressed: () => load.monitor.isPressed,
    reportIntervalMs: options.loadIntervalMs,
    statusOf: (member, database) => {
      const route = latency.twoHop.routeTo(member.signed.record.peerId)
      return latency.health.assess(member, { route, database }).status
    },
    roundTripMsTo: (peerId) => latency.health.latencyTo(peerId) ?? undefined,
    askPosition: (primary, database, mayBeShared) => positions.ask(primary, database, mayBeShared),
    hasStopped: followStoppedNodes(mesh, membership.members),
    censusOf: (database) => censusOf(membership, database),
    askCommitted: (peerId, database) => positions.askCommitted(peerId, database),
    askShown: (peerId, database) => positions.askShown(peerId, database),
    askInTime: (peerId, database) => positions.askInTime(peerId, database),
    askCommits: (peerId, database, question) => positions.askCommits(peerId, database, question),
    askReached: (peerId, database, position) => positions.askReached(peerId, database, position),
    askAbout: (peerId, database, about) => positions.askAbout(peerId, database, about),
    announce: (offers) => membership.driver.updateSelf({ databases: offers }),
    announceListing: (listsServers) => membership.driver.updateSelf({ listsServers }),
    announcePromotions: (promotions) => membership.driver.updateSelf({ promotions }),
    memories,
    save: (changed) => savePrimaryMemories(dataDir, changed),
    clock,
    log,
  })
  membership.listeners.add({
    handleEvent: ({ type, record }) => {
      if (type === 'member-joined') databases.handleNewMember()
      if (WITH_NEW_RECORD.has(type)) databases.handleRecord(record)
    },
    handleGone: (peerId) => {
      positions.handleGone(peerId)
      databases.handleGone(peerId)
    },
    handleForgotten: (peerId) => databases.handleForgotten(peerId),
    handleJoined: () => databases.handleJoined(),
    handleRefusing: (isRefusing) => databases.setRefusing(isRefusing),
  })
  load.reportFrom({ copies: () => databases.tableReports() })
  load.listeners.add({
    handleJudged: () => databases.refresh(),
    handleReport: ({ peerId, copies = [] }, isLatest) => {
      if (isLatest) databases.handleTableReports(peerId, copies)
    },
  })
  databases.listeners.add({
    handleReadiness: load.publish,
    handleOffers: () => deps.tunnels.served.recheck(),
  })
  deps.tunnels.served.whenLevel = (database, history, finish) =>
    databases.get(database).reads.levelChecks.whenLevel(history, finish)
  const respond = async (from: string, bytes: Uint8Array): Promise<Uint8Array> => {
    const request = decodePositionRequest(bytes)
    if (request === null) return Buffer.of()
    const position = await answerAbout(databases.get(request.database), request.about)
    count(from, request, position.length)
    return Buffer.from(position)
  }
  await mesh.onRequest(POSITION_PROTOCOL, POSITION_BYTES_MAX, respond)
  messages.handle(POSITION_TYPE, ({ from, body }: ReceivedMessage) =>
    body instanceof Uint8Array && body.length <= POSITION_BYTES_MAX
      ? respond(from.peerId, body)
      : Buffer.of(),
  )
  const respondOnLine = async (question: string): Promise<{ database: string; text: string }> => {
    const request = decodePositionRequest(question)
    if (request === null) return { database: '', text: '' }
    const { database, about } = request
    return { database, text: await answerAbout(databases.get(database), about) }
  }
  await mesh.handle(QUESTIONS_PROTOCOL, (stream) => answerLines(stream, respondOnLine), {
    inboundStreamsMax: LINES_PER_PEER_MAX,
    isDirect: true,
  })
  databases.start()
  return databases
}
