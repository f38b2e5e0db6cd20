/**
 * Decides what a read at the default level must see when this node cannot ask the primary. If some
 * member can, its answer counts. Otherwise the primary is down, and a read gets the answer that a
 * failover would give: its copy must have replayed all that any reachable copy has received.
 */
import { laterPosition, readPosition } from '../../../query-protocol/core/position.ts'

/** One node's own view of a database's primary and copy, without asking other members. */
export interface Sighting {
  /**
   * - `up`: the primary answers. `position` is that of its last commit, if it tells one.
   * - `stopped`: its process has ended, or its host refuses connections.
   * - `silent`: it may be running behind a cut link.
   */
  readonly primary: 'up' | 'stopped' | 'silent'
  /** Unless the primary is up: how far the node's copy has received the log. Null if unknown. */
  readonly position: string | null
}

/** The members that count for the majority of the mesh. */
export interface Headcount {
  /** Those that have just answered, and this node if it counts. */
  readonly heard: number
  readonly known: number
  readonly needed: number
}

export type Verdict =
  | { readonly kind: 'up'; readonly position: string | null }
  | ({ readonly kind: 'cut-off' } & Headcount)
  | { readonly kind: 'down'; readonly received: ReadonlyMap<string, string> }

/** @param sightings by the place of each copy, or by the PeerId of a member without one */
export function verdictOf(sightings: ReadonlyMap<string, Sighting>, headcount: Headcount): Verdict {
  const all = [...sightings.values()]
  const up = all.filter(({ primary }) => primary === 'up').map(({ position }) => position ?? '')
  if (up.length > 0) return { kind: 'up', position: up.reduce(laterPosition) || null }
  const hasStopped = all.some(({ primary }) => primary === 'stopped')
  if (!hasStopped && headcount.heard < headcount.needed) return { kind: 'cut-off', ...headcount }
  const received = new Map<string, string>()
  for (const [place, { position }] of sightings)
    if (position !== null) received.set(place, position)
  return { kind: 'down', received }
}

/** The position that a copy must have replayed; null if it has not told what it has received. */
export function floorAt(received: ReadonlyMap<string, string>, place: string): string | null {
  const own = received.get(place)
  if (own === undefined) return null
  const system = readPosition(own)?.system
  return [...received.values()]
    .filter((position) => readPosition(position)?.system === system)
    .reduce(laterPosition, own)
}
