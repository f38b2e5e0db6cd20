/**
 * Answers `rdb reachability`: how this node reaches every member by datagrams and, for the whole
 * mesh, which paths the members themselves report as degraded. Only one end sees a path that works
 * one way, so only all reports together show where packets are lost.
 */
import type { Member, Path, PathFinding } from '../core/types.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { DegradedPathView, MeshReachabilityView, PathView } from '../views.ts'
import {
  type DegradedPath,
  REACHABILITY_REQUESTS,
  type ReachabilityAnswer,
} from './wire/reachability.ts'
import { askMembers, ROUND_MS_MAX } from '../ask-members.ts'
import { PeerRequests, type RequestMesh } from '../peer-requests.ts'
import { pathView } from '../to-views.ts'
import { errorMessage } from '../../../base/errors.ts'
import { isActive } from '../core/members/member-table.ts'

/** Most paths listed, so that the control response stays within its limit of 1 MiB. */
const pairsMax = 4_096
const silentMax = 1_024

/** Findings in the order of display, the worst first. */
const order: readonly PathFinding[] = [
  'none',
  'inbound-only',
  'stream-only',
  'indirect-only',
  'unknown',
  'direct',
]

interface ReachabilityDeps {
  readonly selfPeerId: string
  readonly mesh: RequestMesh
  readonly paths: () => readonly Path[]
  readonly members: () => readonly Member[]
  readonly isAllowed: (peerId: string) => boolean
  readonly nameOf: (peerId: string) => string
  readonly clock: Clock
}

interface Report extends ReachabilityAnswer {
  readonly peerId: string
}

export class ReachabilityService {
  readonly counters = { asked: 0, answered: 0, malformed: 0 }
  readonly #deps: ReachabilityDeps
  readonly #requests: PeerRequests<null, ReachabilityAnswer>

  constructor(deps: ReachabilityDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, REACHABILITY_REQUESTS, this.counters)
  }

  async start(): Promise<void> {
    await this.#requests.serve(() => {
      this.counters.answered++
      return { troubled: this.#degradedPaths(), omitted: 0 }
    })
  }

  /** Paths to every member that has not left: degraded ones first, failed members last. */
  paths(): PathView[] {
    const { members, clock, nameOf, isAllowed } = this.#deps
    const known = new Map(this.#deps.paths().map((path) => [path.peerId, path]))
    return members()
      .filter(({ state }) => state !== 'left')
      .map(({ state, stateSinceMs, signed: { record } }) =>
        pathView(
          known.get(record.peerId) ?? unprobed(record.peerId, stateSinceMs),
          { record, state, denied: !isAllowed(record.peerId) },
          { clock, nameOf },
        ),
      )
      .sort((one, other) => urgency(one) - urgency(other) || (one.name < other.name ? -1 : 1))
  }

  /** Asks every member that is up. Never rejects: the view names members that did not answer. */
  async askMesh(): Promise<MeshReachabilityView> {
    const { selfPeerId, isAllowed, nameOf } = this.#deps
    const up = this.#up()
    const answers = await askMembers(up.filter(isAllowed), (peerId, signal) =>
      this.#ask(peerId, signal),
    )
    const own: Report = { peerId: selfPeerId, troubled: this.#degradedPaths(), omitted: 0 }
    const troubled = [own]
    const silent: Array<{ peerId: string; name: string; problem: string }> = []
    for (const answer of answers)
      if ('problem' in answer) silent.push({ ...answer, name: nameOf(answer.peerId) })
      else troubled.push(answer)
    const upOrHere = new Set([...up, selfPeerId])
    const degraded = troubled.flatMap(({ peerId: from, troubled: paths }): DegradedPathView[] =>
      paths
        .filter(
          ({ peerId, finding }) => upOrHere.has(peerId) && isDegraded(finding) && peerId !== from,
        )
        .map(({ peerId, ...path }) => ({ from: nameOf(from), to: nameOf(peerId), ...path })),
    )
    const omitted = troubled.reduce((sum, answer) => sum + answer.omitted, 0)
    return {
      answered: troubled.length,
      silent: silent.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, silentMax),
      degraded: degraded.slice(0, pairsMax).sort(byPair),
      omitted: omitted + Math.max(0, degraded.length - pairsMax),
    }
  }

  async #ask(
    peerId: string,
    signal: AbortSignal,
  ): Promise<Report | { readonly peerId: string; readonly problem: string }> {
    this.counters.asked++
    try {
      return { peerId, ...(await this.#requests.ask(peerId, null, signal)) }
    } catch (error) {
      const message = errorMessage(error)
      return {
        peerId,
        problem: signal.aborted ? `no time was left after ${ROUND_MS_MAX / 1000} s` : message,
      }
    }
  }

  /** Degraded paths from here to members that are up. Packets to a denied peer say nothing. */
  #degradedPaths(): DegradedPath[] {
    const { paths, clock, isAllowed } = this.#deps
    const up = new Set(this.#up().filter(isAllowed))
    return paths()
      .filter(({ peerId, finding }) => up.has(peerId) && isDegraded(finding))
      .map(({ peerId, finding, sinceMs, lostInARow }) => ({
        peerId,
        finding,
        forMs: Math.max(0, Math.round(clock.nowMs() - sinceMs)),
        lostInARow,
      }))
  }

  #up(): string[] {
    return this.#deps
      .members()
      .filter(isActive)
      .map(({ signed }) => signed.record.peerId)
  }
}

function isDegraded(finding: PathFinding): boolean {
  return finding !== 'direct' && finding !== 'unknown'
}

/** Sort key of a path. Failed and denied members come last: their paths show nothing. */
function urgency(path: PathView): number {
  return isActive(path) && !path.denied ? order.indexOf(path.finding) : order.length
}

function unprobed(peerId: string, sinceMs: number): Path {
  return {
    peerId,
    finding: 'unknown',
    sinceMs,
    lastAckMs: null,
    lastHeardMs: null,
    lastIndirectMs: null,
    lastStreamMs: null,
    lostInARow: 0,
  }
}

function byPair(one: DegradedPathView, other: DegradedPathView): number {
  return one.to === other.to ? (one.from < other.from ? -1 : 1) : one.to < other.to ? -1 : 1
}
