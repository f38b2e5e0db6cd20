/**
 * The owners of all databases of the mesh. This class passes membership changes and load reports on
 * to them, and announces the readiness, role and lag of each local copy.
 */
import { Listeners } from '../base/listeners.ts'
import type { Timer } from '../base/time/clock.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { LoadMonitor } from '../mesh/load/core/load-monitor.ts'
import type { CopyReport } from '../mesh/load/core/types.ts'
import type { Membership } from '../mesh/membership/core/membership.ts'
import type { DatabaseOffer, MemberRecord, SeenPromotion } from '../mesh/membership/core/types.ts'
import { recordBounds } from '../mesh/membership/wire/record.ts'
import type { DatabaseDeps, ReadSettings } from './database-deps.ts'
import { Database } from './database.ts'
import type { ListedServer } from './listed/listed-server.ts'
import { isListed } from './writer/core/primary-choice.ts'
import type { PrimaryMemories } from './writer/primaries-file.ts'

/** Time after the start within which this node measures the members that it has met. */
const STARTING_MS = 5_000

export interface DatabasesListener {
  /** A local copy was added, and is about to be announced. */
  handleAdded?(): void
  /** A local copy was added or removed, or its announced state has changed. */
  handleOffers?(offers: readonly DatabaseOffer[]): void
  /** Peers should get a load report now: the ready copies have changed, or a lag has by much. */
  handleReadiness?(): void
  /** The writes of a DuckDB database have moved away from the node `peerId`. */
  handleReplaced?(database: string, peerId: string): void
}

export interface DatabasesDeps extends Omit<
  DatabaseDeps,
  'startingUntilMs' | 'total' | 'onChange' | 'onReplaced'
> {
  readonly members: DatabaseDeps['members'] & Pick<Membership, 'self'>
  /** The engines that are open at the start. */
  readonly engines: Iterable<QueryEngine>
  /** The settings for reads of those engines, by database. */
  readonly readSettings?: ReadonlyMap<string, ReadSettings>
  readonly monitor: Pick<LoadMonitor, 'setReadyDatabases'>
  /** Changes the record of this node. */
  readonly announce: (offers: readonly DatabaseOffer[]) => void
  readonly announceListing?: (listsServers: boolean) => void
  readonly announcePromotions?: (promotions: readonly SeenPromotion[]) => void
  /** The primaries that the last run of this node knew. */
  readonly memories: PrimaryMemories
  readonly save: (memories: PrimaryMemories) => Promise<void>
}

export class Databases {
  readonly listeners: Listeners<DatabasesListener>
  readonly #deps: DatabasesDeps
  readonly #shared: DatabaseDeps
  /** Only local engines, the records of members and `memories` add to it, never clients. */
  readonly #byName = new Map<string, Database>()
  /** The databases with a local copy or listed servers, in the order in which they opened. */
  readonly #served = new Set<Database>()
  /** The systems whose databases are all served: by this node, and by members. */
  #listedSystem = ''
  readonly #listedAt = new Map<string, string>()
  #hasJoined = false
  #isStopped = false
  #isRefusing = false
  #hasLags = false
  /** The last announced, reported and saved states, as texts for comparison. */
  #announced: string
  #reported: string | null = ''
  #saved: string
  #promotions = '[]'
  #saving: Promise<void> = Promise.resolve()
  #comparisonTimer: Timer | null = null

  constructor(deps: DatabasesDeps) {
    this.#deps = deps
    this.listeners = new Listeners(deps.log)
    this.#shared = {
      ...deps,
      startingUntilMs: deps.clock.nowMs() + STARTING_MS,
      total: { waitingWrites: 0 },
      onChange: () => {
        this.#settle()
      },
      onReplaced: (database, peerId) => {
        this.listeners.notify((listener) => listener.handleReplaced?.(database, peerId))
      },
    }
    this.#announced = JSON.stringify(deps.members.self.record.databases)
    this.#saved = JSON.stringify([...deps.memories])
    for (const [name, memory] of deps.memories)
      this.#byName.set(name, new Database(name, this.#shared, memory))
    for (const engine of deps.engines) this.#serve(engine, deps.readSettings?.get(engine.database))
    this.#settle()
  }

  /** The owner of a database. An unknown name gets one that is not stored. */
  get(name: string): Database {
    return this.#byName.get(name) ?? new Database(name, this.#shared)
  }

  all(): Database[] {
    return [...this.#byName.values()]
  }

  /** The databases whose local copy is announced. */
  served(): Database[] {
    return [...this.#served].filter(({ local }) => local?.isPrivate === false)
  }

  /** The sorted names of the databases that this node or a living member serves. */
  names(): string[] {
    const { members } = this.#deps
    const living = members.members().filter(({ state }) => state !== 'left' && state !== 'failed')
    const offers = [members.self, ...living.map(({ signed }) => signed)].flatMap(
      ({ record }) => record.databases,
    )
    const listing = [...this.#served].filter(({ listed }) => listed.length > 0)
    return [...new Set([...offers, ...listing].map(({ name }) => name))].sort()
  }

  /** Finds a listed server of any database, for questions that concern only its host. */
  listedAt(address: string): ListedServer | undefined {
    if (!isListed(address)) return undefined
    const servers = [...this.#served].flatMap((database) => database.listedAt(address) ?? [])
    return servers.find(({ ready }) => ready) ?? servers[0]
  }

  /** The tables of the local copies, for the load report. */
  tableReports(): CopyReport[] {
    return this.all().flatMap(({ tableReport }) => tableReport ?? [])
  }

  /** Begins to compare the tables of the copies. */
  start(): void {
    const { clock, reportIntervalMs } = this.#deps
    this.#comparisonTimer = clock.setTimer(
      reportIntervalMs,
      () => {
        for (const database of this.#byName.values()) database.compareTables()
        this.start()
      },
      'on-beat',
    )
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#comparisonTimer?.cancel()
    for (const database of this.#byName.values()) database.stop()
    await this.#saving
  }

  /** A database was registered at this node. */
  handleAdded(engine: QueryEngine, settings?: ReadSettings): void {
    this.#serve(engine, settings)
    this.listeners.notify((listener) => listener.handleAdded?.())
    this.#settle()
  }

  /** A database was unregistered at this node. */
  handleRemoved(engine: QueryEngine): void {
    const database = this.get(engine.database)
    database.setEngine(null)
    this.#served.delete(database)
    this.#settle()
  }

  /** This node serves all databases that a PostgreSQL server of the system has. */
  handleListed(system: string): void {
    if (system === this.#listedSystem) return
    this.#listedSystem = system
    this.#settle()
  }

  /** A member joined, returned or changed its record. */
  handleRecord(record: MemberRecord): void {
    if (record.peerId === this.#deps.self.peerId) return
    if (record.allDatabasesOf === undefined) this.#listedAt.delete(record.peerId)
    else this.#listedAt.set(record.peerId, record.allDatabasesOf)
    const offers = new Map(record.databases.map((offer) => [offer.name, offer]))
    for (const name of offers.keys()) this.#stored(name)
    const concerned = this.all().filter((database) =>
      database.handleOffer(record, offers.get(database.name) ?? null),
    )
    const told = this.all().filter((database) => database.handlePromotions(record))
    if (concerned.length + told.length > 0) this.#settle()
    else this.#dropUnused()
  }

  /** Makes the next `refresh` send a load report, if there are lags that the member lacks. */
  handleNewMember(): void {
    if (this.#hasLags) this.#reported = null
  }

  /** A member failed or left. */
  handleGone(peerId: string): void {
    if (peerId === this.#deps.self.peerId) return
    this.#listedAt.delete(peerId)
    const concerned = this.all().filter((database) => database.handleGone(peerId))
    if (concerned.length > 0) this.#settle()
  }

  handleForgotten(peerId: string): void {
    for (const database of this.#byName.values()) database.handleForgotten(peerId)
    this.#dropUnused()
  }

  /** Expects a member that restarts back within `withinMs`. An unknown member is ignored. */
  handleAway(peerId: string, withinMs: number): void {
    const record = this.#deps.members.member(peerId)?.signed.record
    if (record === undefined) return
    for (const { name } of record.databases) this.#stored(name).expectReturn(record, withinMs)
  }

  handleTableReports(peerId: string, reports: readonly CopyReport[]): void {
    for (const report of reports)
      this.#byName.get(report.database)?.handleTableReport(peerId, report)
  }

  /** This node has joined the mesh, or runs alone. */
  handleJoined(): void {
    this.#hasJoined = true
    for (const database of this.#byName.values()) database.handleJoined()
    this.#settle()
  }

  /** In a minority that must not serve, no copy is ready, so that peers stop sending queries. */
  setRefusing(isRefusing: boolean): void {
    this.#isRefusing = isRefusing
    this.#settle()
  }

  /**
   * Updates the next load report. Asks for one now if other copies are ready than before, or a lag
   * has become known, unknown or twice as long.
   */
  refresh(): void {
    const ready = this.#isRefusing ? [] : this.served().filter(({ local }) => local?.ready === true)
    const lagsMs = ready.flatMap(({ name, local }) => {
      const lagMs = local?.lagMs ?? null
      return lagMs === null ? [] : [[name, lagMs] as const]
    })
    const names = ready.map(({ name }) => name)
    this.#deps.monitor.setReadyDatabases(names, Object.fromEntries(lagsMs))
    this.#hasLags = lagsMs.length > 0
    const text = [...names, ...lagsMs.map(([name, lagMs]) => `${name} ${sizeOf(lagMs)}`)].join('\n')
    if (text === this.#reported) return
    this.#reported = text
    this.listeners.notify((listener) => listener.handleReadiness?.())
  }

  #stored(name: string): Database {
    const known = this.#byName.get(name)
    if (known !== undefined) return known
    const database = new Database(name, this.#shared)
    this.#byName.set(name, database)
    for (const { signed } of this.#deps.members.members()) database.handlePromotions(signed.record)
    if (this.#hasJoined) database.handleJoined()
    return database
  }

  #serve(engine: QueryEngine, settings: ReadSettings | undefined): void {
    const database = this.#stored(engine.database)
    database.setEngine(engine, settings)
    this.#served.add(database)
  }

  /** Whether a node serves all databases of the system, so that any other one was dropped. */
  #isListed(system: string): boolean {
    return system === this.#listedSystem || [...this.#listedAt.values()].includes(system)
  }

  #dropUnused(): void {
    for (const [name, database] of this.#byName) {
      const { isUnserved, primary } = database
      if (!isUnserved || (primary !== null && !this.#isListed(primary.system))) continue
      database.stop()
      this.#byName.delete(name)
    }
  }

  #settle(): void {
    // The membership stops later, and a save after `stop` could outlive the lock of the data
    // folder.
    if (this.#isStopped) return
    for (const database of this.#byName.values()) database.settle()
    this.#dropUnused()
    this.#save()
    this.#announce()
    this.#announcePromotions()
    this.refresh()
  }

  #announce(): void {
    const listsServers = [...this.#served].some(({ listed }) => listed.length > 0)
    if (listsServers !== (this.#deps.members.self.record.listsServers ?? false))
      this.#deps.announceListing?.(listsServers)
    const offers = this.served().flatMap(({ offer }) => offer ?? [])
    const text = JSON.stringify(offers)
    if (text === this.#announced) return
    this.#announced = text
    this.#deps.announce(offers)
    this.listeners.notify((listener) => listener.handleOffers?.(offers))
  }

  #announcePromotions(): void {
    const promotions = [...this.#served]
      .flatMap(({ promotion }) => promotion ?? [])
      .slice(0, recordBounds.promotionsMax)
    const text = JSON.stringify(promotions)
    if (text === this.#promotions) return
    this.#promotions = text
    this.#deps.announcePromotions?.(promotions)
  }

  #save(): void {
    const { save, log } = this.#deps
    const memories = new Map(
      this.all().flatMap(({ name, memory }) => (memory === null ? [] : [[name, memory] as const])),
    )
    const text = JSON.stringify([...memories])
    if (text === this.#saved) return
    this.#saved = text
    this.#saving = this.#saving
      .then(() => save(memories))
      .catch((error: unknown) => {
        log.warn(
          { err: error },
          'the primaries in use could not be written; after a restart this node learns them from other members',
        )
      })
  }
}

/** Classes a lag by powers of two. All lags below a second share one class. */
function sizeOf(lagMs: number): number {
  return Math.floor(Math.log2(Math.max(1, lagMs / 1_000)))
}
