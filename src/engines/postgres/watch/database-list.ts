/** Asks the server of a URL which databases it has. With `servers=all`, the primary answers. */
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import type { PostgresOptions } from '../engine-options.ts'
import { resolveServers } from '../list/resolve-servers.ts'
import { ServerSet } from '../list/server-set.ts'
import type { ServerWatch } from '../server-watch.ts'
import { createWatch } from './create-watch.ts'
import { probe } from './probe.ts'

/** An interrupted drop leaves a connection limit of -2. */
const QUERY = `SELECT datname, datistemplate,
    datallowconn AND datconnlimit <> -2 AND pg_catalog.has_database_privilege(oid, 'CONNECT')
  FROM pg_catalog.pg_database WHERE $1::text IS NULL OR datname = $1::text ORDER BY oid`

export interface Listing {
  /** Whether the node may connect, by the name of each database. */
  readonly databases: ReadonlyMap<string, boolean>
  /** False if a listed server that does not answer may have further databases. */
  readonly isComplete: boolean
  readonly isOfPrimary: boolean
  /** The server's system identifier; empty if it reports none. */
  readonly system: string
}

export class DatabaseList {
  readonly #servers: ServerSet<ServerWatch>
  readonly #targets = new WeakMap<ServerWatch, ConnectionTarget>()
  readonly #log: Log

  /** `onPoll` is called each time that a server which answers for the list has been polled. */
  constructor(options: PostgresOptions, clock: Clock, onPoll: () => void) {
    this.#log = options.log
    const open = async (one: ConnectionTarget): Promise<ServerWatch> => {
      const watch: ServerWatch = createWatch(options, one, {
        isHome: true,
        primaryPosition: () => Promise.resolve(null),
        isPrimaryMissing: () => false,
        onChange: () => undefined,
        onPoll: () => {
          if (this.#sources()[0] === watch) onPoll()
        },
      })
      this.#targets.set(watch, one)
      await watch.start()
      return watch
    }
    this.#servers = new ServerSet({
      resolve: (all) => resolveServers(all, options),
      open,
      drainMs: 0,
      clock,
    })
  }

  get #watches(): ServerWatch[] {
    return [...this.#servers.members.values()]
  }

  /** Sets the servers. Resolves after their first logins, whether or not these succeeded. */
  change(target: ConnectionTarget): Promise<void> {
    return this.#servers.change(target)
  }

  /** Whether the node can log in to the database. */
  async admits(dbname: string): Promise<boolean> {
    const [target] = this.#sources().map((watch) => this.#targets.get(watch))
    if (target === undefined) return false
    const parameters = { ...target.parameters, dbname }
    return await probe({ ...target, parameters }, this.#log, () => true).catch(() => false)
  }

  /** Lists all databases, or only the one with this name. Null if the server does not answer. */
  async read(only: string | null): Promise<Listing | null> {
    const sources = this.#sources()
    const databases = new Map<string, boolean>()
    for (const watch of sources) {
      const rows = await watch.queryServer(QUERY, [only])
      if (rows === null) return null
      // A watch with a connection of its own would keep a template from being copied.
      for (const [name, isTemplate, isOpen] of rows)
        databases.set(
          name ?? '',
          isOpen === 't' && (isTemplate === 'f' || watch.sharedName !== null),
        )
    }
    if (sources[0] === undefined) return null
    const { role, report } = sources[0].state
    // After an upgrade, the timelines of the stopped replicas say nothing.
    const others = this.#watches.filter(
      ({ state }) => state.isStopped !== true || state.history?.split('/')[0] === report?.system,
    )
    // An empty server beside live replicas must not make the node close their databases.
    const isSupported = (system: string | undefined): boolean =>
      sources.some(({ state }) => state.report?.system === system)
    const isOfPrimary =
      role === 'primary' &&
      timelineOf(sources) === timelineOf(others) &&
      others.every(({ state }) => state.report === null || isSupported(state.report.system))
    const isComplete = isOfPrimary || this.#watches.length === 1
    return { databases, isComplete, isOfPrimary, system: report?.system ?? '' }
  }

  /** The servers that call themselves primary, or else a replica. */
  #sources(): ServerWatch[] {
    const ready = this.#watches.filter(({ state }) => state.ready)
    const primaries = ready.filter(({ state }) => state.role === 'primary')
    return primaries.length > 0 ? primaries : ready.slice(0, 1)
  }

  async close(): Promise<void> {
    await this.#servers.close()
  }
}

/** The latest timeline that any of the servers has reported. */
function timelineOf(watches: readonly ServerWatch[]): number {
  return Math.max(...watches.map(({ state }) => Number(state.history?.split('/')[1] ?? 0)))
}
