/**
 * The watches of a node whose URLs differ only in the database. Each logs in once, which proves
 * what only a login can: that its database exists, admits the node, and is on this very server. It
 * then gives up its connection for the group's.
 */
import { createCache } from '../../../base/core/cache.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { codeOf } from '../error-fields.ts'
import { NameAddresses } from '../list/name-addresses.ts'
import type { ServerReading } from '../server-reading.ts'
import { MovedName } from './moved-name.ts'
import type { WatchConnection } from './watch-connection.ts'

const LOGINS_MAX = 2
/** Other databases take a failure to reach the server for their own for this long. */
const FAILURE_SHARED_MS = 100
/** Errors of the network, and of a server that starts or stops. */
const UNREACHABLE = /^(?:E[A-Z]+|EAI_AGAIN|57P03)$/
/** The message of `pg` after `connect_timeout`. */
const TIMEOUT = /timeout expired$/
const GROUPS_MAX = 1_024

export class WatchGroup {
  readonly addresses = new NameAddresses()
  readonly movedName = new MovedName()
  /** Each database waits at most once. */
  readonly #logins = new Semaphore({ slots: LOGINS_MAX, waitingMax: Infinity })
  readonly #connections = new Map<string, WatchConnection>()
  #failure: { readonly by: object; readonly error: Error; readonly atMs: number } | null = null
  /** Behind a pooler, each name may lead to another server. */
  #isOneServer = true

  /** Runs a login in its turn. @throws its error, or that of another which found no server */
  async inTurn<T>(by: object, logIn: () => Promise<T>): Promise<T> {
    if (!this.#isOneServer) return await logIn()
    const last = this.#failure
    if (last !== null && last.by !== by && performance.now() - last.atMs < FAILURE_SHARED_MS)
      throw last.error
    return await this.#logins.run(() =>
      logIn().catch((error: Error) => {
        const isUnreachable = UNREACHABLE.test(codeOf(error))
        if (isUnreachable) this.#failure = { by, error, atMs: performance.now() }
        // A timeout may concern one database. The others then retry first, and get their turn.
        if (isUnreachable || (TIMEOUT.test(error.message) && !this.#isConnected))
          this.#logins.refuseWaiting(error)
        throw error
      }),
    )
  }

  get #isConnected(): boolean {
    return [...this.#connections.values()].some(({ isClosed }) => !isClosed)
  }

  /** Returns the connection to use after a login. `replaces`: all others move to the new one. */
  share(opened: WatchConnection, reading: ServerReading, replaces: boolean): WatchConnection {
    this.#isOneServer = opened.login !== undefined
    if (opened.login === undefined) return opened
    for (const [key, { isClosed }] of this.#connections) if (isClosed) this.#connections.delete(key)
    const { lineage, hasPositions } = reading
    const key = `${opened.login.key} ${hasPositions} ${lineage?.system} ${lineage?.startedUs}`
    const shared = this.#connections.get(key)
    if (shared !== undefined && !replaces) return shared
    shared?.moveTo(opened)
    this.#connections.set(key, opened)
    return opened
  }
}

export class WatchGroups {
  readonly #groups = createCache<WatchGroup>(GROUPS_MAX)

  of({ parameters: { dbname: _, ...parameters } }: ConnectionTarget): WatchGroup {
    const key = JSON.stringify(Object.entries(parameters).sort())
    const group = this.#groups.get(key) ?? new WatchGroup()
    this.#groups.set(key, group)
    return group
  }
}
