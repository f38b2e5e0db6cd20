/**
 * Warns a client whose user name is another role of the server. Its statements run as the node's
 * role, so the grants and row-level security that it expects do not apply.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'
import type { ServerRole } from '../../../engines/postgres/engine-options.ts'
import type { ReportFields } from '../wire/server-messages.ts'

/** Logins with the same name and database share one answer for this long. */
const CACHED_MS = 10_000
const CACHED_MAX = 1_000
/** A login waits this long for the answer, then goes by the one before, if any. */
const ANSWER_MS = 1_000
/** PostgreSQL cuts names off after as many bytes. */
const NAME_LENGTH_MAX = 63

export interface RoleWarningsDeps {
  /** Asks a server of the database about a name. Null if none answers. */
  readonly roleOf: (database: string, name: string) => Promise<ServerRole | null>
  readonly clock: Clock
}

interface Known {
  role: ServerRole | null
  askedAtMs: number
  asking: Promise<void>
}

export class RoleWarnings {
  readonly #deps: RoleWarningsDeps
  readonly #known = new RecentMap<string, Known>(CACHED_MAX)

  constructor(deps: RoleWarningsDeps) {
    this.#deps = deps
  }

  /** Returns the NoticeResponse for a login, or null if it needs none. */
  async warningFor({
    database,
    user,
  }: Readonly<Record<'database' | 'user', string>>): Promise<ReportFields | null> {
    const known = this.#lookUp(database, user.slice(0, NAME_LENGTH_MAX))
    await known.asking
    if (known.role?.isOtherRole !== true) return null
    const { nodeRole } = known.role
    return {
      S: 'WARNING',
      V: 'WARNING',
      C: '01000',
      M: `this session runs as the node's role "${nodeRole}", not as "${user}"`,
      D: `The grants and row-level security of role "${user}" do not apply.`,
      H: "Add roles=server to the database's URL at its nodes, so that clients run as their own roles.",
    }
  }

  #lookUp(database: string, name: string): Known {
    const { roleOf, clock } = this.#deps
    const key = `${database}\0${name}`
    const known = this.#known.get(key) ?? {
      role: null,
      askedAtMs: -Infinity,
      asking: Promise.resolve(),
    }
    const cachedMs = known.role === null ? ANSWER_MS : CACHED_MS
    if (clock.nowMs() - known.askedAtMs < cachedMs) return known
    known.askedAtMs = clock.nowMs()
    const answered = roleOf(database, name).then((role) => {
      known.role = role ?? known.role
    })
    known.asking = waitAtMost(clock, ANSWER_MS, answered)
    this.#known.set(key, known)
    return known
  }
}
