/**
 * Positions of the members on the map. The local node is in the middle, and each other member at
 * the distance of its round trip. A force simulation finds the angles, so that near members stand
 * together and none covers another. It uses no random numbers: the same mesh gives the same map. It
 * runs only when a member joins, leaves or clearly changes its distance.
 */
import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceRadial,
  forceSimulation,
  type SimulationLinkDatum,
  type SimulationNodeDatum,
} from 'd3-force'
import type { LiveDistanceView, LiveMemberView } from '../../../live-views.ts'
import { covering, isWithin, radiusOf, type RttScale, scaleFor } from './rtt-scale.ts'

/** A point of the map, which is the circle of radius 1 around 0,0. */
export interface Point {
  readonly x: number
  readonly y: number
}

interface Placed extends SimulationNodeDatum {
  readonly peerId: string
  x: number
  y: number
  radius: number
}

/** Smaller changes of a distance, as part of the map's radius, move nothing. */
const movedMin = 0.05
/** Number of updates that must fit a narrower scale before the map uses it. */
const updatesBeforeNarrower = 60
/** Half the width of the strip above the middle, which holds the labels of the rings. */
const axisHalfWidth = 0.13
/** If a smaller share of the members moves, the others keep their positions. */
const freeAllShare = 0.3
const ticksFirst = 220
const ticksLater = 90

export class MeshLayout {
  #scale: RttScale | null = null
  #updatesNarrower = 0
  readonly #placed = new Map<string, Placed>()
  /** Keeps failed members in their positions. */
  readonly #lastRttMs = new Map<string, number>()

  get scale(): RttScale {
    return this.#scale ?? scaleFor([])
  }

  position(peerId: string): Point | undefined {
    return this.#placed.get(peerId)
  }

  /** Returns whether the map changed. */
  update(members: readonly LiveMemberView[], distances: readonly LiveDistanceView[]): boolean {
    for (const { peerId, latencyMs } of members)
      if (latencyMs !== null) this.#lastRttMs.set(peerId, latencyMs)
    const rescaled = this.#rescale(members)
    const present = new Set(members.map(({ peerId }) => peerId))
    const gone = [...this.#placed.keys()].filter((peerId) => !present.has(peerId))
    for (const peerId of gone) {
      this.#placed.delete(peerId)
      this.#lastRttMs.delete(peerId)
    }
    const moving = new Set<string>()
    const isFirst = this.#placed.size === 0
    for (const member of members) {
      const radius = member.isLocal
        ? 0
        : radiusOf(this.scale, member.latencyMs ?? this.#lastRttMs.get(member.peerId) ?? null)
      const placed = this.#placed.get(member.peerId)
      if (placed === undefined) {
        this.#placed.set(member.peerId, seeded(member, radius))
        moving.add(member.peerId)
      } else if (Math.abs(placed.radius - radius) > movedMin) {
        placed.radius = radius
        moving.add(member.peerId)
      }
    }
    const areAllFree = rescaled || moving.size > this.#placed.size * freeAllShare
    if (areAllFree || moving.size > 0) this.#settle(distances, { isFirst, moving, areAllFree })
    return areAllFree || moving.size > 0 || gone.length > 0
  }

  #rescale(members: readonly LiveMemberView[]): boolean {
    const wanted = scaleFor(
      members.flatMap(({ peerId, isLocal }) => (isLocal ? [] : [this.#lastRttMs.get(peerId) ?? 0])),
    )
    const scale = this.#scale
    const fits = scale !== null && isWithin(wanted, scale)
    this.#updatesNarrower = fits && !isWithin(scale, wanted) ? this.#updatesNarrower + 1 : 0
    if (fits && this.#updatesNarrower < updatesBeforeNarrower) return false
    this.#scale = fits || scale === null ? wanted : covering(scale, wanted)
    this.#updatesNarrower = 0
    return scale !== null
  }

  #settle(
    distances: readonly LiveDistanceView[],
    {
      isFirst,
      moving,
      areAllFree,
    }: {
      readonly isFirst: boolean
      readonly moving: ReadonlySet<string>
      readonly areAllFree: boolean
    },
  ): void {
    const nodes = [...this.#placed.values()]
    for (const node of nodes) {
      const isHeld = node.radius === 0 || !(areAllFree || moving.has(node.peerId))
      node.fx = isHeld ? node.x : null
      node.fy = isHeld ? node.y : null
    }
    const links = distances.flatMap(
      ({ from, to, rttMs }): Array<SimulationLinkDatum<Placed> & { distance: number }> => {
        const one = this.#placed.get(from)
        const other = this.#placed.get(to)
        // Round trips to the local node are fixed by the radius.
        if (one === undefined || other === undefined || one.radius === 0 || other.radius === 0)
          return []
        return [{ source: one, target: other, distance: radiusOf(this.scale, rttMs) * 0.8 }]
      },
    )
    const room = 0.9 / Math.sqrt(Math.max(nodes.length, 12))
    forceSimulation(nodes)
      .stop()
      .alpha(isFirst ? 1 : 0.3)
      .alphaDecay(0.012)
      .velocityDecay(0.5)
      .force(
        'near',
        forceLink<Placed, SimulationLinkDatum<Placed> & { distance: number }>(links)
          .distance(({ distance }) => distance)
          .strength(0.06),
      )
      .force('apart', forceManyBody<Placed>().strength(-0.0025).distanceMax(0.7))
      .force('rings', forceRadial<Placed>(({ radius }) => radius).strength(0.9))
      .force('axis', keepAxisFree(nodes))
      .force(
        'room',
        forceCollide<Placed>(Math.min(0.1, room / 1.9))
          .strength(0.8)
          .iterations(2),
      )
      .tick(isFirst ? ticksFirst : ticksLater)
    for (const node of nodes) {
      if (node.fx !== null) continue
      // Collisions push members slightly off their rings, which readers compare. Put them back.
      const length = Math.hypot(node.x, node.y)
      const off = node.radius - length
      if (length > 0 && Math.abs(off) < 0.04) {
        node.x *= node.radius / length
        node.y *= node.radius / length
      }
    }
  }
}

function keepAxisFree(nodes: readonly Placed[]): (alpha: number) => void {
  return (alpha) => {
    for (const node of nodes) {
      if (node.radius === 0 || node.y > 0 || Math.abs(node.x) > axisHalfWidth) continue
      node.vx = (node.vx ?? 0) + (node.x < 0 ? -1 : 1) * (axisHalfWidth - Math.abs(node.x)) * alpha
    }
  }
}

/** Starts the members of a datacenter in the same direction. */
function seeded({ peerId, place, isLocal }: LiveMemberView, radius: number): Placed {
  if (isLocal) return { peerId, radius: 0, x: 0, y: 0 }
  const [datacenter = ''] = place.split('/')
  const angle =
    2 *
    Math.PI *
    (datacenter === '' ? fraction(peerId) : fraction(datacenter) + 0.16 * (fraction(peerId) - 0.5))
  return { peerId, radius, x: radius * Math.cos(angle), y: radius * Math.sin(angle) }
}

/** Returns the FNV-1a hash of the text as a number from 0 to 1. */
function fraction(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index++)
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  // Spreads the last characters, which otherwise change only the low bits.
  hash ^= hash >>> 15
  return (Math.imul(hash, 0x2c1b3c6d) >>> 0) / 2 ** 32
}
