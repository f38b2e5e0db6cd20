/**
 * Tells whether a session's database was dropped or renamed, and another has taken its name. A
 * lagging replica may still have a database that was dropped before the client connected. So a
 * database counts as the session's own only with proof that it has had the name since then.
 */
import { RecentMap } from '../base/core/recent-map.ts'
import type { Database } from '../databases/database.ts'
import type { DatabaseIdentity } from '../engines/postgres/links/server-link.ts'
import type { RelayInspection } from './inspection.ts'

/** Limit for the remembered bearers of one name. */
const SIGHTINGS_MAX = 8

/** All sessions of the node share what they have seen of a database. */
interface Sighting extends DatabaseIdentity {
  /** The database had its name at the primary at this time, or later. */
  existedMs: number
}

/** The database of a connection, and the age of its server's data; null if that is unknown. */
export interface SeenDatabase {
  readonly owner: Database
  readonly identity: DatabaseIdentity
  readonly stalenessMs: number | null
}

const sightings = new WeakMap<Database, Map<string, Sighting>>()

export class SessionDatabase {
  readonly #inspection: Pick<RelayInspection, 'clock' | 'pauses'>
  readonly #name: string
  #own: Sighting | null = null
  /** When the client connected, or when it came back from its last pause. */
  #sinceMs: number
  /** `Pauses.versionOf` at that time. */
  #pause: number

  constructor(inspection: Pick<RelayInspection, 'clock' | 'pauses'>, name: string) {
    this.#inspection = inspection
    this.#name = name
    this.#sinceMs = inspection.clock.nowMs()
    this.#pause = inspection.pauses.versionOf(name)
  }

  /** Whether the session's database is known to have existed since the client connected. */
  get isProved(): boolean {
    return this.#own !== null && this.#own.existedMs >= this.#sinceMs
  }

  /** Whether a connection leads to the database that the session is known to have had. */
  owns(identity: DatabaseIdentity | null): boolean {
    return this.isProved && identity?.oid === this.#own?.oid
  }

  /** Takes the database of a new connection. Returns false if it has replaced the session's. */
  accepts(seen: SeenDatabase): boolean {
    const { clock, pauses } = this.#inspection
    const pause = pauses.versionOf(this.#name)
    if (pause !== this.#pause) {
      this.#pause = pause
      this.#sinceMs = clock.nowMs()
      this.#own = null
    }
    const [own, next] = [this.#own, this.record(seen)]
    if (own !== null && this.isProved && next.name === own.name && next.oid !== own.oid)
      // A lagging replica may also have the predecessor of the session's database.
      return next.existedMs < own.existedMs
    this.#own = next
    return true
  }

  /** Records that a server has the database at this moment. */
  record({ owner, identity, stalenessMs }: SeenDatabase): Sighting {
    const known = sightings.get(owner) ?? new RecentMap<string, Sighting>(SIGHTINGS_MAX)
    sightings.set(owner, known)
    const key = `${identity.oid} ${identity.name}`
    const sighting = known.get(key) ?? { ...identity, existedMs: -Infinity }
    if (!known.has(key)) known.set(key, sighting)
    const atMs = this.#inspection.clock.nowMs() - (stalenessMs ?? Infinity)
    sighting.existedMs = Math.max(sighting.existedMs, atMs)
    return sighting
  }
}
