/** Serves each database that the server of the entry `*` has, for as long as it has it. */
import { errorMessage } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { databaseNameForm, MESH_DATABASE } from '../../base/name-forms.ts'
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
  readonly list: Pick<DatabaseList, 'read'>
  readonly registry: DiscoveryRegistry
  /** Called when the node serves all that a server of this system has. */
  readonly onListed: (system: string) => void
  readonly log: Log
}

/** Why a database that the server has is not served, and the next step. */
export const OBSTACLES = {
  misnamed: [
    `a name in the mesh has only ASCII letters, digits, underscores and hyphens, starts with a letter or underscore, and is not ${MESH_DATABASE}`,
    'Rename it, or serve it under another name: --db NAME=postgres://user@host/database',
  ],
  closed: [
    "it takes no connections from the node's role",
    "Grant CONNECT on it to the node's role, or connect to the server directly.",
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
    const reported = new Set<string>()
    for (const name of new Set([...registry.discovered, ...listing.databases.keys()])) {
      const absence = this.#apply(name, listing)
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
    const absence = listing === null ? null : this.#apply(name, listing)
    await this.#changing.get(name)
    return {
      state: registry.has(name) ? 'served' : (absence ?? 'unknown'),
      isOfPrimary: listing?.isOfPrimary ?? false,
      system: listing?.system ?? '',
      hasServerRoles,
    }
  }

  /** Begins to open or close the database if necessary. Returns why it is not to be served. */
  #apply(name: string, { databases, isComplete }: Listing): Absence | null {
    const { entry, registry } = this.#deps
    const isOpen = databases.get(name)
    if (isOpen === undefined) {
      if (!isComplete) return 'unknown'
      if (registry.discovered.has(name)) this.#change(name, registry.removeDiscovered(name))
      return 'missing'
    }
    if (!databaseNameForm.test(name) || name === MESH_DATABASE) return 'misnamed'
    if (registry.has(name)) return null
    if (!isOpen) return 'closed'
    if (registry.isFull) return 'surplus'
    this.#change(
      name,
      registry.addDiscovered({ ...entry, name, path: withDatabase(this.#url, name) }),
    )
    return null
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
