/** Shows the servers that a URL with `servers=all` lists, each in place of the peer beside it. */
import { formatDuration } from '../base/core/duration-text.ts'
import type { LatencyPlane } from '../mesh/latency/open-latency.ts'
import type { LoadPlane } from '../mesh/load/open-load.ts'
import { isActive } from '../mesh/membership/core/members/member-table.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import { copyProblem, lagProblem, avoidedProblem, type Avoided } from './copy-problems.ts'
import type { RemoteCopy } from './copies/remote-copies.ts'
import type { Database } from './database.ts'
import type { ListedServer } from './listed/listed-server.ts'
import type { CopyProblemView, ListedServerView } from './views.ts'
import { peerLoadText } from '../mesh/load/core/overload-text.ts'

export interface ListedViewsDeps {
  readonly membership: Pick<MembershipPlane, 'nameOf'>
  readonly load: Pick<LoadPlane, 'peers'>
  readonly latency: Pick<LatencyPlane, 'health'>
  readonly avoided?: Avoided
}

const NO_ANSWER = {
  reason: 'the server does not answer',
  nextStep: 'Start the server, or take it out of the URL.',
}

export class ListedViews {
  readonly #deps: ListedViewsDeps
  /** The peers last seen beside each server. A server that is down cannot say which one it is. */
  readonly #lastPeers = new WeakMap<ListedServer, ReadonlySet<string>>()

  constructor(deps: ListedViewsDeps) {
    this.#deps = deps
  }

  /** Returns the listed servers, and the PeerIds of the peers whose copies they are. */
  of(database: Database): { servers: ListedServerView[]; replaced: ReadonlySet<string> } {
    const copies = database.listed.length === 0 ? [] : database.remoteCopies()
    const replaced = new Set<string>()
    const servers = database.listed.map((server) => {
      const peers = this.#peersBeside(server, copies)
      for (const { peerId } of peers) replaced.add(peerId)
      return this.#view(database, server, peers.find(isActive))
    })
    return { servers, replaced }
  }

  #peersBeside(server: ListedServer, copies: readonly RemoteCopy[]): RemoteCopy[] {
    const last = this.#lastPeers.get(server)
    const known = copies.filter((copy) => server.isSameAs(copy) || last?.has(copy.peerId))
    this.#lastPeers.set(server, new Set(known.map(({ peerId }) => peerId)))
    // A peer that reaches the server while this node does not gets queries, and so has its own row.
    return known.filter((copy) => server.isSameAs(copy) || !copy.ready || !isActive(copy))
  }

  #view(database: Database, server: ListedServer, peer: RemoteCopy | undefined): ListedServerView {
    const { address, role, ready, lagMs, engine } = server
    const load = peer && this.#deps.load.peers.get(peer.peerId)
    const problem = this.#problemOf(database, server) ?? this.#hostProblem(database, peer)
    const { running, waiting } = engine.counts()
    return {
      database: database.name,
      name: address,
      peerId: address,
      type: 'remote',
      isListed: true,
      ...(peer && {
        beside: { name: this.#deps.membership.nameOf(peer.peerId), peerId: peer.peerId },
      }),
      state: ready ? 'alive' : 'failed',
      status: !ready ? 'unhealthy' : problem === null ? 'healthy' : 'degraded',
      statusReason: problem?.reason.replace(/\.$/, '') ?? null,
      nextStep: problem?.nextStep ?? null,
      role,
      ready,
      ...(engine.failover.mayCancelReads?.() === true && { mayCancelReads: true }),
      lagMs: !ready || role === 'primary' || lagMs === null ? null : Math.round(lagMs),
      cpuPercent: load?.cpuPercent ?? null,
      memoryPercent: load?.memoryPercent ?? null,
      inFlight: running + waiting + (load?.inFlight ?? 0),
      overloaded: load?.overloaded ?? false,
      drill: load?.drill ?? false,
      ...(load?.expected && { expected: load.expected }),
      latencyMs: ready ? engine.roundTripMs : null,
      lastCheckWallMs: null,
      timedOut: false,
    }
  }

  #problemOf(database: Database, { address, ready, engine }: ListedServer): CopyProblemView | null {
    const { avoided, latency } = this.#deps
    if (!ready) return copyProblem(engine) ?? NO_ANSWER
    const refused = database.refusedPrimary(address)
    if (refused !== null)
      return {
        reason: `it is a second primary and gets no writes: ${refused.reason}`,
        nextStep: refused.nextStep,
      }
    const problem =
      copyProblem(engine) ??
      avoidedProblem(avoided, database, address) ??
      lagProblem(database.copyAt(address))
    const { latencyMs } = latency.health.thresholds(database.name)
    if (problem !== null || (engine.roundTripMs ?? 0) <= latencyMs) return problem
    return {
      reason: `its round trip is above ${formatDuration(latencyMs)}`,
      nextStep: 'Check the network to the server, or raise --latency-threshold.',
    }
  }

  #hostProblem(database: Database, peer: RemoteCopy | undefined): CopyProblemView | null {
    if (peer === undefined) return null
    // Some reads reach the server through the peer, which has no row of its own.
    const avoided = avoidedProblem(this.#deps.avoided, database, peer.peerId)
    if (avoided !== null) return avoided
    const { name } = database
    const load = this.#deps.load.peers.get(peer.peerId)
    if (load !== null && this.#deps.latency.health.isOverloaded(load, name))
      return {
        reason: `its host is overloaded: ${peerLoadText(load, this.#deps.latency.health.thresholds(name))}`,
        nextStep: 'Take load off that host, or add a replica that can take its reads.',
      }
    if (peer.member.state !== 'suspect') return null
    return {
      reason: 'the node beside it is suspected to have failed',
      nextStep: 'Check the network to its host: rdb reachability.',
    }
  }
}
