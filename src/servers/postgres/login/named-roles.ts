/**
 * Finds out whether the name in a login is a role of the server other than the node's. Such a
 * client must not run as the node's role: its own grants and row-level security would not apply.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'
import type { ServerRole } from '../../../engines/postgres/engine-options.ts'

/** The node's own role changes only with its URL, so logins with that name share an answer. */
const NODE_ROLE_MS = 10_000
/** A login waits this long for a server, or a tenth of it if it can go by an earlier answer. */
const WAIT_MS = 10_000
const NAMES_MAX = 1_000
/** PostgreSQL cuts names off after as many bytes. */
const NAME_LENGTH_MAX = 63

export interface NamedRolesDeps {
  /** Asks a server of the database about a name. Null if none answers. */
  readonly roleOf: (database: string, name: string) => Promise<ServerRole | null>
  /** The servers of a paused database may be down on purpose, and logins must go on. */
  readonly isPaused: (database: string) => boolean
  readonly clock: Clock
}

interface Known {
  role: ServerRole | null
  answeredMs: number
  asking: Promise<unknown>
  /** The question that has not begun yet, and so will see every role that exists now. */
  next: Promise<ServerRole | null> | null
}

export class NamedRoles {
  readonly #deps: NamedRolesDeps
  readonly #known = new RecentMap<string, Known>(NAMES_MAX)

  constructor(deps: NamedRolesDeps) {
    this.#deps = deps
  }

  /** Returns null if no server says. */
  async isOtherRole(database: string, user: string): Promise<boolean | null> {
    const { roleOf, isPaused, clock } = this.#deps
    const name = user.slice(0, NAME_LENGTH_MAX)
    const key = `${database}\0${name}`
    const known = this.#known.get(key) ?? {
      role: null,
      answeredMs: -Infinity,
      asking: Promise.resolve(),
      next: null,
    }
    this.#known.set(key, known)
    if (known.role?.nodeRole === name && clock.nowMs() - known.answeredMs < NODE_ROLE_MS)
      return false
    const ask = async (): Promise<ServerRole | null> => {
      known.next = null
      const role = await roleOf(database, name)
      if (role !== null) Object.assign(known, { role, answeredMs: clock.nowMs() })
      return role
    }
    // A name that was no role may have become one. The reverse only makes the login fail.
    const { role: earlier } = known
    const holds = earlier?.isOtherRole === true || earlier?.nodeRole === name || isPaused(database)
    let role = holds ? earlier : null
    known.next ??= known.asking = known.asking.then(ask, ask)
    const answered = known.next.then((answer) => (role = answer ?? role))
    await waitAtMost(clock, role === null ? WAIT_MS : WAIT_MS / 10, answered)
    return role?.isOtherRole ?? null
  }
}
