/**
 * Round trips between any two members: measured if this node is one end, otherwise estimated from
 * network coordinates.
 */
import { estimateRttMs, type Coordinate } from './core/coordinate.ts'
import type { LatencySummary } from './core/latency-window.ts'
import { MeshError } from '../../base/errors.ts'
import type { RttView } from './views.ts'
import { findMember, type NamedMember } from '../membership/member-lookup.ts'

export interface DistancesDeps {
  readonly selfPeerId: string
  /** Members that have not left, this node first. */
  readonly members: () => readonly NamedMember[]
  readonly latencyTo: (peerId: string) => LatencySummary | null
  /** Null for a member that this node has not heard from. */
  readonly coordinateOf: (peerId: string) => Coordinate | null
}

const nearestMembersMax = 300

interface Neighbour {
  readonly at: number
  readonly rttMs: number
}

/** Keeps the `count` nearest, in order. */
function insertNearest(near: Neighbour[], entry: Neighbour, count: number): void {
  const last = near[count - 1]
  if (last !== undefined && entry.rttMs >= last.rttMs) return
  let at = near.length
  while (at > 0 && (near[at - 1] as Neighbour).rttMs > entry.rttMs) at--
  near.splice(at, 0, entry)
  if (near.length > count) near.pop()
}

export class Distances {
  readonly #deps: DistancesDeps

  constructor(deps: DistancesDeps) {
    this.#deps = deps
  }

  /** Returns the round trips from this node to every other member, sorted by name. */
  all(): RttView[] {
    const members = this.#deps.members()
    const self = members.find(({ peerId }) => peerId === this.#deps.selfPeerId)
    if (self === undefined) return []
    const views = members
      .filter((member) => member !== self)
      .map((member) => this.#view(self, member))
    return views.sort((one, other) => (one.to < other.to ? -1 : 1))
  }

  /**
   * Returns the round trips from each member to its `count` nearest by coordinates, each pair once.
   * Quadratic, so it covers only the first 300 members, which takes 10 ms.
   */
  nearest(count: number): RttView[] {
    const located = this.#deps
      .members()
      .slice(0, nearestMembersMax)
      .flatMap((member) => {
        const coordinate = this.#deps.coordinateOf(member.peerId)
        return coordinate === null ? [] : [{ member, coordinate, near: new Array<Neighbour>() }]
      })
    for (const [index, one] of located.entries()) {
      for (let at = index + 1; at < located.length; at++) {
        const other = located[at] as (typeof located)[number]
        const rttMs = estimateRttMs(one.coordinate, other.coordinate)
        insertNearest(one.near, { at, rttMs }, count)
        insertNearest(other.near, { at: index, rttMs }, count)
      }
    }
    return located.flatMap(({ member, near }, index) =>
      near.flatMap(({ at }) => {
        const other = located[at] as (typeof located)[number]
        // The first end lists the pair, unless only the second end has it among its nearest.
        return index > at && other.near.some((entry) => entry.at === index)
          ? []
          : [index < at ? this.#view(member, other.member) : this.#view(other.member, member)]
      }),
    )
  }

  /**
   * Returns the round trip between two members. A `to` of null means this node.
   * @throws MeshError ERR_MEMBER_UNKNOWN, ERR_OPTION_INVALID when both are the same
   */
  between(from: string, to: string | null): RttView {
    const members = this.#deps.members()
    const one = findMember(from, members)
    const other = findMember(to ?? this.#deps.selfPeerId, members)
    if (one === other)
      throw new MeshError('ERR_OPTION_INVALID', `both ends are ${one.name}`, {
        nextStep: 'Name another member: rdb members lists them.',
      })
    return this.#view(one, other)
  }

  #view(from: NamedMember, to: NamedMember): RttView {
    const { selfPeerId, latencyTo, coordinateOf } = this.#deps
    const far = from.peerId === selfPeerId ? to : to.peerId === selfPeerId ? from : null
    const latency = far === null ? null : latencyTo(far.peerId)
    const [one, other] = [coordinateOf(from.peerId), coordinateOf(to.peerId)]
    return {
      from: from.name,
      fromPeerId: from.peerId,
      to: to.name,
      toPeerId: to.peerId,
      measured:
        latency === null || latency.samples === 0
          ? null
          : { smoothedMs: latency.smoothedMs, p99Ms: latency.p99Ms, samples: latency.samples },
      estimated:
        one === null || other === null
          ? null
          : { rttMs: estimateRttMs(one, other), error: Math.max(one.error, other.error) },
    }
  }
}
