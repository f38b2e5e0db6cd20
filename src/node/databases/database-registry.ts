/**
 * Registers and unregisters databases while the node runs. A new database is opened, written to the
 * configuration file, then announced to the mesh. An unregistered database is removed from the file
 * and the mesh, gets time to finish its queries, then closes.
 */
import { anySignal } from '../../base/any-signal.ts'
import type { ConfigFile } from '../config/config-file.ts'
import { MeshError } from '../../base/errors.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { ServerList } from '../../engines/postgres/server-list.ts'
import type { DatabaseEntry, RegistryProgress, RegistryView } from './views.ts'
import type { DatabaseView } from '../../databases/views.ts'
import { openInTime, REGISTER_OPEN_TIMEOUT_MS } from '../../databases/local/opening.ts'
import type { Databases } from '../../databases/databases.ts'
import type { PriceRouting } from '../../queries/routing/price-routing.ts'
import type { SlowQueries } from '../../queries/log/slow-queries.ts'
import type { EngineUses } from '../../databases/local/uses.ts'
import { ALL_DATABASES, type DatabaseOptions } from '../../databases/options.ts'
import { copyFolderOf } from '../../databases/replication/paths.ts'
import { ReplicatedEngine } from '../../databases/replication/replicated-engine.ts'
import type { Takeover } from '../../databases/replication/takeover/open-takeover.ts'
import { type NodeOptions, parseNodeOptions } from '../config/options.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { type DatabaseRouting, UNSAVED_NOTE } from './database-routing.ts'
import type { NextStart } from '../restarts/next-start.ts'
import { checkMayFollow } from '../../mesh/membership/options.ts'

const progressMs = 500
const databasesMax = 256

export interface DatabaseRegistryDeps {
  readonly options: Pick<
    NodeOptions,
    | 'databases'
    | 'dataDir'
    | 'role'
    | 'drainMs'
    | 'cpuThresholdPercent'
    | 'memoryThresholdPercent'
    | 'overloadLeaveMarginPercent'
  >
  /** The node's engines. Only the registry changes this map. */
  readonly engines: Map<string, QueryEngine>
  readonly owners: Pick<Databases, 'handleAdded' | 'handleRemoved'>
  readonly uses: Pick<EngineUses, 'openTransactions' | 'running' | 'untilIdle' | 'cutOff'>
  readonly routing: Pick<DatabaseRouting, 'adopt' | 'forget'>
  readonly takeover: Pick<Takeover, 'check' | 'untilVoters'>
  readonly open: (database: DatabaseOptions) => Promise<QueryEngine>
  /** Drops cached results: the name now stands for another database. */
  readonly forgetResults: (database: string) => void
  readonly pricing?: Pick<PriceRouting, 'setWishes'>
  readonly slowQueries: Pick<SlowQueries, 'setLimits'>
  /** The configuration file; null when a program gave the options. */
  readonly config: Pick<ConfigFile, 'path' | 'change'> | null
  /** Null when a program gave the options. */
  readonly nextStart: Pick<NextStart, 'register' | 'unregister'> | null
  readonly nodeName: () => string
  readonly databases: () => readonly DatabaseView[]
  readonly isDraining: () => boolean
  readonly clock: Clock
  readonly log: Log
}

interface Registration {
  readonly name: string
  readonly entry: DatabaseEntry
  /** Whether to change the configuration file, too. */
  readonly save: boolean
}

export interface Unregistration extends Omit<Registration, 'entry'> {
  readonly force: boolean
  /** Runs once the engine is closed, before the name can be registered again. */
  readonly afterClose?: () => Promise<void>
}

interface Closing {
  readonly engine: QueryEngine
  readonly done: Promise<number>
  readonly untilMs: number
}

export class DatabaseRegistry {
  readonly #deps: DatabaseRegistryDeps
  readonly #databases: Map<string, DatabaseOptions>
  /** The databases that are served because of the entry `*`. */
  readonly discovered = new Set<string>()
  readonly #opening = new Set<string>()
  readonly #closing = new Map<string, Closing>()
  #stop = Promise.withResolvers<void>()
  readonly #stopping = new AbortController()

  constructor(deps: DatabaseRegistryDeps) {
    this.#deps = deps
    this.#databases = new Map(deps.options.databases.map((database) => [database.name, database]))
  }

  /** The configured and registered databases, without those of custom engines. */
  list(): Array<{ readonly name: string; readonly path: string }> {
    return Array.from(this.#databases.keys(), (name) => ({ name, path: this.#pathOf(name) }))
  }

  get isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  get(name: string): DatabaseOptions | undefined {
    return this.#databases.get(name)
  }

  has(name: string): boolean {
    return this.#deps.engines.has(name) || this.#opening.has(name) || this.#closing.has(name)
  }

  get isFull(): boolean {
    return this.#deps.engines.size + this.#opening.size >= databasesMax
  }

  /** Serves a database of the entry `*`, unless the node shuts down or its login is refused. */
  async addDiscovered(database: DatabaseOptions): Promise<void> {
    const { open, isDraining } = this.#deps
    if (this.isStopped || isDraining()) return
    this.#opening.add(database.name)
    try {
      const engine = await open(database)
      if (this.isStopped || isDraining() || engine.refusesLogin === true)
        return await engine.close()
      this.discovered.add(database.name)
      this.#adopt(database, engine)
    } finally {
      this.#opening.delete(database.name)
    }
  }

  /** Gives a database with `servers=all` the hosts of another URL. */
  async changeServers(name: string, url: string): Promise<void> {
    const database = this.#databases.get(name)
    const list = this.#deps.engines.get(name)
    if (database === undefined || !(list instanceof ServerList)) return
    this.#databases.set(name, { ...database, path: url })
    await list.change(url)
  }

  async removeDiscovered(name: string): Promise<void> {
    const engine = this.#deps.engines.get(name)
    if (this.discovered.delete(name) && engine !== undefined) await this.#close(name, engine).done
  }

  /**
   * Returns the options with which a database would be registered now.
   * @throws MeshError ERR_DATABASE_IN_USE, ERR_OPTION_INVALID, ERR_OPTION_UNKNOWN, ERR_DRAINING
   */
  check(name: string, entry: DatabaseEntry): DatabaseOptions {
    const database = this.parse(name, entry)
    if (!this.discovered.has(name)) this.#checkFree(name)
    if (database.follow !== undefined) checkMayFollow(this.#deps.options.role, name)
    if (database.takeover !== undefined) this.#deps.takeover.check(name, database.takeover)
    return database
  }

  /** Waits a while for the voters that the settings need, if they are about to come. */
  async untilVoters(name: string, entry: DatabaseEntry): Promise<void> {
    const { takeover } = this.parse(name, entry)
    if (takeover !== undefined) await this.#deps.takeover.untilVoters(takeover)
  }

  /**
   * Opens and serves a database. Changes nothing if the signal aborts before it is open.
   * @throws MeshError ERR_DATABASE_IN_USE, ERR_DATABASE_PATH, ERR_OPTION_INVALID,
   * ERR_OPTION_UNKNOWN, ERR_CONFIG_FILE, ERR_DRAINING; the signal's reason
   */
  async register({ name, entry, save }: Registration, caller?: AbortSignal): Promise<RegistryView> {
    const { config, nextStart, engines, log, open, clock } = this.#deps
    const database = this.check(name, entry)
    this.#opening.add(name)
    try {
      if (this.discovered.has(name)) await this.removeDiscovered(name)
      const isSaved = save && config !== null
      const signal =
        caller === undefined ? this.#stopping.signal : anySignal([caller, this.#stopping.signal])
      const engine = await openInTime({
        database: name,
        open: () => open(database),
        timeoutMs: REGISTER_OPEN_TIMEOUT_MS,
        signal,
        clock,
        log,
      })
      let notes: readonly string[] = []
      try {
        if (isSaved)
          await config.change(
            (tree) => {
              tree.set(['databases', name], shortened(entry))
            },
            async () => {
              notes = (await nextStart?.register(name)) ?? []
              this.#adopt(database, engine)
            },
          )
        else this.#adopt(database, engine)
      } catch (error) {
        await engine.close()
        throw error
      }
      log.info({ database: name, path: this.#pathOf(name) }, `registered ${name}`)
      return this.#view(name, engines.get(name) ?? null, { isSaved, ended: 0, notes })
    } finally {
      this.#opening.delete(name)
    }
  }

  /**
   * Drains and closes a database, and yields the progress. Continues if the caller stops reading.
   * `force` proceeds despite open transactions, which are lost unless they end in time.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_DATABASE_IN_USE, ERR_OPTION_INVALID,
   * ERR_CONFIG_FILE
   */
  async *unregister({
    name,
    save,
    force,
    afterClose,
  }: Unregistration): AsyncGenerator<RegistryProgress, void, void> {
    const { config, nextStart, engines, uses, clock, log, nodeName } = this.#deps
    const engine = engines.get(name)
    if (name === ALL_DATABASES) throw fixedEntryError()
    if (this.discovered.has(name))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${name} is served because the entry * stands for all databases of its server`,
        { nextStep: 'Drop it at the server, or replace * by the databases that you want.' },
      )
    if (engine !== undefined && !this.#databases.has(name))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${name} has a custom or built-in engine, which stays until the node stops`,
      )
    this.#checkIdle(name, { force })
    const isSaved = save && config !== null
    let wasInFile = false
    const close = (): Closing | null =>
      engine === undefined ? null : this.#close(name, engine, afterClose)
    const closing = !isSaved
      ? close()
      : await config.change((tree) => {
          wasInFile = tree.has(['databases', name])
          // Another call may have removed it while this one waited for the file.
          if (engines.get(name) !== engine)
            throw new MeshError('ERR_DATABASE_IN_USE', `${name} is being unregistered already`)
          if (engine === undefined && !wasInFile) return
          this.#checkIdle(name, { force })
          tree.set(['databases', name], null)
        }, close)
    if (closing === null && !wasInFile)
      throw new MeshError(
        'ERR_DATABASE_UNKNOWN',
        `${nodeName()} does not serve ${name}${didYouMean(name, [...this.#databases.keys()])}`,
      )
    const notes = isSaved ? ((await nextStart?.unregister(name)) ?? []) : []
    if (engine instanceof ReplicatedEngine) await engine.replica.stepBack.end()
    let ended = 0
    if (closing !== null) {
      log.info({ database: name, running: uses.running(name) }, `unregistered ${name}`)
      let isDone = false
      const done = closing.done.then((count) => {
        isDone = true
        ended = count
      })
      while (!isDone) {
        if (uses.running(name) > 0)
          yield {
            kind: 'draining',
            running: uses.running(name),
            leftMs: Math.max(0, Math.round(closing.untilMs - clock.nowMs())),
          }
        await waitAtMost(clock, progressMs, done)
      }
    }
    const view = this.#view(name, null, { isSaved: wasInFile && isSaved, ended, notes })
    yield { kind: 'done', view }
  }

  /** Describes a served database, as a call that has changed nothing. */
  view(name: string): RegistryView {
    const engine = this.#deps.engines.get(name) ?? null
    return { ...this.#view(name, engine, { isSaved: false, ended: 0, notes: [] }), notes: [] }
  }

  /**
   * Removes what is left of a database that is not served, while nobody can register its name.
   * @throws MeshError ERR_DATABASE_IN_USE, ERR_DRAINING
   */
  async clear(name: string, remove: () => Promise<void>): Promise<RegistryView> {
    this.#checkFree(name)
    this.#opening.add(name)
    await remove().finally(() => this.#opening.delete(name))
    return this.view(name)
  }

  /** Closes the databases that are still draining, without waiting for their queries. */
  async stop(): Promise<void> {
    this.#stopping.abort(new MeshError('ERR_DRAINING', 'this node is shutting down'))
    this.#stop.resolve()
    await Promise.all([...this.#closing.values()].map(({ done }) => done))
  }

  /** @throws MeshError ERR_OPTION_INVALID, ERR_OPTION_UNKNOWN */
  parse(name: string, entry: DatabaseEntry): DatabaseOptions {
    if (name === ALL_DATABASES) throw fixedEntryError()
    const { cpuThresholdPercent, memoryThresholdPercent, overloadLeaveMarginPercent } =
      this.#deps.options
    const tree = {
      cpuThreshold: cpuThresholdPercent,
      memoryThreshold: memoryThresholdPercent,
      overloadLeaveMargin: overloadLeaveMarginPercent,
      databases: { [name]: entry },
    }
    const [database] = parseNodeOptions(tree, '/').databases
    if (database === undefined) throw new MeshError('ERR_OPTION_INVALID', 'no database is named')
    return database
  }

  /** The path of a database's own files, or the folder of its fetched ones. */
  #pathOf(name: string): string {
    const engine = this.#deps.engines.get(name)
    // A handover or takeover overrides the settings.
    if (engine instanceof ReplicatedEngine) return engine.replica.path
    const { path = '', follow } = this.#databases.get(name) ?? {}
    return follow === undefined ? path : copyFolderOf(this.#deps.options.dataDir, name)
  }

  #checkFree(name: string): void {
    const { engines, isDraining } = this.#deps
    if (isDraining()) throw new MeshError('ERR_DRAINING', 'this node is shutting down')
    if (engines.has(name)) {
      const path = this.#pathOf(name)
      throw new MeshError(
        'ERR_DATABASE_IN_USE',
        `this node already serves ${name}${path === '' ? '' : `, from ${path}`}`,
        {
          nextStep:
            engines.get(name) instanceof ServerList
              ? 'To change its servers, edit its URL in the configuration file, and run rdb reload.'
              : `Choose another name, or remove the current one first: rdb db:unregister ${name}`,
          details: { database: name },
        },
      )
    }
    if (this.#opening.has(name) || this.#closing.has(name)) {
      throw new MeshError(
        'ERR_DATABASE_IN_USE',
        `${name} is being ${this.#opening.has(name) ? 'registered' : 'closed'} right now`,
        { nextStep: 'Run the command again in a moment.', details: { database: name } },
      )
    }
    if (engines.size >= databasesMax)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `this node serves ${databasesMax} databases, the maximum`,
      )
  }

  #checkIdle(name: string, { force }: { readonly force: boolean }): void {
    const open = this.#deps.uses.openTransactions(name)
    if (open === 0 || force) return
    throw new MeshError(
      'ERR_DATABASE_IN_USE',
      `${open} ${open === 1 ? 'transaction is' : 'transactions are'} open on ${name}`,
      {
        nextStep:
          'Wait until they end, or pass --force to end them after the time that --drain allows.',
        details: { database: name, transactions: open },
      },
    )
  }

  #adopt(database: DatabaseOptions, engine: QueryEngine): void {
    const { engines, owners, routing, forgetResults, slowQueries, isDraining } = this.#deps
    const { name, thresholds, strategy } = database
    if (isDraining()) throw new MeshError('ERR_DRAINING', 'this node is shutting down')
    routing.adopt(name, { thresholds, strategy })
    forgetResults(name)
    slowQueries.setLimits(name, database.slowQueries)
    this.#deps.pricing?.setWishes(name, database.price)
    engines.set(name, engine)
    this.#databases.set(name, database)
    owners.handleAdded(engine, database)
  }

  #close(name: string, engine: QueryEngine, afterClose?: () => Promise<void>): Closing {
    const { engines, owners, routing, forgetResults, options, clock } = this.#deps
    // Queries now go to other nodes.
    engines.delete(name)
    this.#databases.delete(name)
    owners.handleRemoved(engine)
    forgetResults(name)
    routing.forget(name)
    this.#deps.pricing?.setWishes(name, undefined)
    const closing: Closing = {
      engine,
      untilMs: clock.nowMs() + options.drainMs,
      done: this.#drainAndClose(name, engine, afterClose),
    }
    this.#closing.set(name, closing)
    return closing
  }

  /** Returns the number of queries that it cancelled. Never rejects. */
  async #drainAndClose(
    name: string,
    engine: QueryEngine,
    afterClose?: () => Promise<void>,
  ): Promise<number> {
    const { uses, options, clock, log } = this.#deps
    const idleOrStopped = Promise.race([uses.untilIdle(name), this.#stop.promise])
    await waitAtMost(clock, options.drainMs, idleOrStopped)
    const ended = uses.cutOff(name)
    try {
      await engine.close()
      await afterClose?.()
    } catch (error) {
      log.error({ err: error, database: name }, `closing ${name} failed`)
    }
    this.#closing.delete(name)
    return ended
  }

  #view(
    name: string,
    engine: QueryEngine | null,
    { isSaved, ended, notes }: Pick<RegistryView, 'isSaved' | 'ended' | 'notes'>,
  ): RegistryView {
    const { config, nodeName, databases } = this.#deps
    const copies = databases().find((database) => database.name === name)?.copies ?? []
    const servers = copies
      .filter(({ isListed }) => isListed)
      .map(({ node: address, role, ready }) => ({ address, role, ready }))
    return {
      name,
      node: nodeName(),
      otherNodes: copies
        .filter(({ isLocal }) => !isLocal)
        .flatMap(({ node, isListed, beside }) => (isListed === true ? (beside?.name ?? []) : node)),
      ended,
      file: config?.path ?? null,
      isSaved,
      database:
        engine === null
          ? null
          : {
              path: this.#pathOf(name),
              role: engine.role,
              ...(copies.some(({ isLocal, isReadOnly }) => isLocal && isReadOnly) && {
                isReadOnly: true,
              }),
              engine: engine.kind,
              ready: engine.isReady(),
              ...(servers.length > 0 && { servers }),
            },
      notes:
        config === null
          ? [UNSAVED_NOTE]
          : isSaved || notes.length > 0
            ? notes
            : [`${config.path} is unchanged and applies at the next start.`],
    }
  }
}

function fixedEntryError(): MeshError {
  return new MeshError('ERR_OPTION_INVALID', 'the entry * cannot change while the node runs', {
    nextStep:
      'Change --db or the configuration file, and restart the node. For other hosts with servers=all, rdb reload is enough.',
  })
}

/** Writes an entry that only has a path as that path. */
function shortened(entry: DatabaseEntry): string | DatabaseEntry {
  return Object.keys(entry).length === 1 ? (entry.path ?? entry) : entry
}
