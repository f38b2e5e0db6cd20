/** Serves each database that the server of the entry `*` has, for as long as it has it. */
import { errorMessage } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { databaseNameForm, MESH_DATABASE } from '../../base/name-forms.ts'
import type { Clock } from '../../base/time/clock.ts'
import { withDatabase } from '../../engines/postgres/target/connection-uri.ts'
import type { DatabaseList, Listing } from '../../engines/postgres/watch/database-list.ts'
import type { DatabaseOptions } from '../options.ts'
import type { Absence, Finding } from './wire.ts'

export interface DiscoveryRegistry {
  /** The databases that `addDiscovered` has added. */
  readonly discovered: ReadonlySet<string>
  readonly isFull: boolean
  /** Whether a database of this name is served, opening or closing. */
  has(name: string): boolean
  addDiscovered(database: DatabaseOptions): Promise<void>
  removeDiscovered(name: string): Promise<void>
}

export interface ServerDatabasesDeps {
  /** The entry `*`, whose settings each database gets. */
  readonly entry: DatabaseOptions
  readonly hasServerRoles: boolean
  readonly list: Pick<DatabaseList, 'read' | 'admits'>
  readonly registry: DiscoveryRegistry
  /** Called when the node serves all that a server of this system has. */
  readonly onListed: (system: string) => void
  readonly clock: Clock
  readonly log: Log
}

/** Delays between the logins to a database that refuses them: for a client, and unasked. */
const RETRY_MS = { asked: 1_000, unasked: 60_000 } as const

/** Why a database that the server has is not served, and the next step. */
export const OBSTACLES = {
  misnamed: [
    `a name in the mesh has only ASCII letters, digits, underscores and hyphens, starts with a letter or underscore, and is not ${MESH_DATABASE}`,
    'Rename it, or serve it under another name: --db NAME=postgres://user@host/database',
  ],
  closed: [
    "it takes no connections from the node's role",
    "Grant CONNECT on it to the node's role and allow it in pg_hba.conf, or connect to the server directly.",
  ],
  surplus: [
    'the node serves the maximum number of databases',
    'Drop databases that are not needed, or name this one with --db.',
  ],
} as const

export class ServerDatabases {
  readonly #deps: ServerDatabasesDeps
  /** The databases that are being opened or closed. */
  readonly #changing = new Map<string, Promise<void>>()
  /** The databases of the last listing that the log has named as not served. */
  #reported: ReadonlySet<string> = new Set()
  #url: string
  /** The time of the last attempt, for each database that has refused the login. */
  readonly #refusedMs = new Map<string, number>()

  constructor(deps: ServerDatabasesDeps) {
    this.#deps = deps
    this.#url = deps.entry.path
  }

  /** Resolves once no database opens with the former URL. */
  async setUrl(url: string): Promise<void> {
    this.#url = url
    await Promise.all(this.#changing.values())
  }

  /** Compares all databases with the server's. */
  async refresh(): Promise<void> {
    const { list, registry, onListed, log } = this.#deps
    const listing = await list.read(null)
    if (listing === null) return
    for (const name of this.#refusedMs.keys())
      if (!listing.databases.has(name)) this.#refusedMs.delete(name)
    const reported = new Set<string>()
    for (const name of new Set([...registry.discovered, ...listing.databases.keys()])) {
      const absence = this.#apply(name, listing, RETRY_MS.unasked)
      if (absence !== 'misnamed' && absence !== 'surplus') continue
      reported.add(name)
      if (!this.#reported.has(name))
        log.warn(
          {},
          `The database ${JSON.stringify(name)} is not served: ${OBSTACLES[absence].join('. ')}`,
        )
    }
    this.#reported = reported
    await Promise.all(this.#changing.values())
    if (listing.isComplete) onListed(listing.system)
  }

  /** Asks the server for one database, and serves or closes it before it returns. */
  async find(name: string): Promise<Finding> {
    const { list, registry, hasServerRoles } = this.#deps
    await this.#changing.get(name)
    const listing = await list.read(name)
    const absence = listing === null ? null : this.#apply(name, listing, RETRY_MS.asked)
    await this.#changing.get(name)
    return {
      state: registry.has(name)
        ? 'served'
        : (absence ?? (this.#refusedMs.has(name) ? 'closed' : 'unknown')),
      isOfPrimary: listing?.isOfPrimary ?? false,
      system: listing?.system ?? '',
      hasServerRoles,
    }
  }

  /** Begins to open or close the database if necessary. Returns why it is not to be served. */
  #apply(name: string, { databases, isComplete }: Listing, retryMs: number): Absence | null {
    const { registry, clock } = this.#deps
    const isOpen = databases.get(name)
    if (isOpen === undefined) {
      if (!isComplete) return 'unknown'
      if (registry.discovered.has(name)) this.#change(name, registry.removeDiscovered(name))
      return 'missing'
    }
    if (!databaseNameForm.test(name) || name === MESH_DATABASE) return 'misnamed'
    if (registry.has(name) || this.#changing.has(name)) return null
    if (!isOpen) return 'closed'
    if (registry.isFull) return 'surplus'
    if (clock.nowMs() - (this.#refusedMs.get(name) ?? -Infinity) < retryMs) return 'closed'
    this.#change(name, this.#open(name))
    return null
  }

  async #open(name: string): Promise<void> {
    const { entry, registry, list, clock } = this.#deps
    const wasRefused = this.#refusedMs.has(name)
    // An engine would warn at each attempt.
    if (!wasRefused || ((await list.admits(name)) && !registry.has(name)))
      await registry.addDiscovered({ ...entry, name, path: withDatabase(this.#url, name) })
    if (registry.has(name)) this.#refusedMs.delete(name)
    else this.#refusedMs.set(name, clock.nowMs())
  }

  #change(database: string, work: Promise<void>): void {
    const done = work
      .catch((error: unknown) => {
        this.#deps.log.warn(
          { database, err: error },
          `${database} is not served: ${errorMessage(error)}`,
        )
      })
      .finally(() => this.#changing.delete(database))
    this.#changing.set(database, done)
  }
}
