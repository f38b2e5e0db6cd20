/**
 * Serves the databases in the settings of the whole mesh. The node's own databases take precedence.
 * A database that cannot be opened is retried later, and does not delay the others.
 */
import { isDeepStrictEqual } from 'node:util'
import { APPLIED, type MeshSetting, type SettingState } from './core/settings.ts'
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { DatabaseEntry } from '../databases/views.ts'
import { type DatabaseSetting, readDatabaseSetting } from './database-settings.ts'
import { DATABASE_THRESHOLDS } from '../../databases/options.ts'
import { DATABASE_PREFIX } from './apply-settings.ts'
import type { DatabaseRegistry } from '../databases/database-registry.ts'
import { type Following, untilDone } from '../databases/following.ts'
import type { DatabaseRouting } from '../databases/database-routing.ts'
import { keepsCopies, type MemberOptions } from '../../mesh/membership/options.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'

export interface MeshDatabasesDeps {
  readonly registry: Pick<DatabaseRegistry, 'get' | 'register' | 'unregister'>
  readonly following: Pick<Following, 'unfollow'>
  readonly databaseRouting: Pick<DatabaseRouting, 'ownOf' | 'share'>
  /** Absent: `auto`. */
  readonly role?: MemberOptions['role'] | undefined
  /** Returns whether an engine of this name is running here. */
  readonly isServed: (name: string) => boolean
  /** See `Replica.shareKeep`. */
  readonly shareKeep: (name: string, keep: DatabaseSetting['keep']) => void
}

export class MeshDatabases {
  readonly #deps: MeshDatabasesDeps
  #wanted: ReadonlyMap<string, DatabaseSetting> = new Map()
  /** States of the settings that could not be read, by key. */
  #unreadable: ReadonlyMap<string, SettingState> = new Map()
  /** Databases opened here because of a setting, with the entry that they were opened with. */
  readonly #opened = new Map<string, DatabaseEntry>()
  readonly #failures = new Map<string, SettingState>()
  /** Databases that are being opened or closed. */
  readonly #settling = new Map<string, Promise<void>>()
  readonly #stopping = new AbortController()

  constructor(deps: MeshDatabasesDeps) {
    this.#deps = deps
  }

  /**
   * Checks that the database is this node's own, so that the node may stop serving it alone.
   * @throws MeshError ERR_OPTION_INVALID
   */
  checkOwn(name: string): void {
    if (!this.#isWanted(name)) return
    if (this.#opened.get(name)?.path === undefined)
      throw new MeshError('ERR_OPTION_INVALID', `the whole mesh follows ${name}`, {
        nextStep: `Change that for all nodes: rdb db:follow ${name} --everywhere with the new settings, or rdb db:unfollow ${name} --everywhere.`,
      })
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${name} is a database of the whole mesh, which every node serves`,
      {
        nextStep: `Remove it from all nodes: rdb db:unregister ${name} --everywhere. To give only this node another path, add the database to its configuration file and restart it.`,
      },
    )
  }

  /**
   * Starts serving a mesh-wide database that the node's own entry has overridden until now. Returns
   * the new entry, or null if the mesh has no such database.
   */
  takeOver(name: string): DatabaseEntry | null {
    const entry = this.#wanted.get(name)?.entry ?? null
    if (entry !== null) background(this.#settle(name))
    return entry
  }

  /** The state of each setting of a database, by key. */
  states(): ReadonlyMap<string, SettingState> {
    const states = new Map(this.#unreadable)
    for (const [name, setting] of this.#wanted)
      states.set(`${DATABASE_PREFIX}${name}`, this.#stateOf(setting))
    return states
  }

  /**
   * Applies the settings. Resolves when each database is open, closed or has failed. Never rejects.
   */
  async change(settings: readonly MeshSetting[]): Promise<void> {
    const wanted = new Map<string, DatabaseSetting>()
    const unreadable = new Map<string, SettingState>()
    for (const setting of settings)
      if (setting.key.startsWith(DATABASE_PREFIX))
        try {
          const read = readDatabaseSetting(setting)
          wanted.set(read.name, read)
        } catch (error) {
          unreadable.set(setting.key, failure(error))
        }
    const before = this.#wanted
    this.#wanted = wanted
    this.#unreadable = unreadable
    const names = new Set([...before.keys(), ...wanted.keys(), ...this.#opened.keys()])
    await Promise.all([...names].map((name) => this.#settle(name)))
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new MeshError('ERR_DRAINING', 'this node is shutting down'))
    await Promise.all(this.#settling.values())
  }

  #stateOf({ name, entry, routing }: DatabaseSetting): SettingState {
    const failed = this.#failures.get(name)
    if (failed !== undefined) return failed
    if (this.#settling.has(name)) return { kind: 'pending' }
    if (entry !== null && !this.#takes(entry))
      return { kind: 'overridden', by: `the node's role ${this.#deps.role ?? ''}` }
    const own = this.#deps.databaseRouting.ownOf(name)
    const opened = this.#opened.get(name)
    const path = this.#deps.registry.get(name)?.path
    const shared = Object.entries(DATABASE_THRESHOLDS).filter(
      ([, threshold]) => routing.thresholds[threshold] !== undefined,
    )
    const overriding = [
      ...(entry !== null && opened === undefined && path !== (entry.path ?? '') ? ['path'] : []),
      ...shared.flatMap(([field, name]) => (own.thresholds[name] === undefined ? [] : [field])),
      ...(routing.strategy !== null && own.strategy !== null ? ['strategy'] : []),
    ]
    if (overriding.length > 0)
      return { kind: 'overridden', by: `the node's own ${overriding.join(', ')} of ${name}` }
    return entry !== null && opened !== undefined && !isDeepStrictEqual(entry, opened)
      ? { kind: 'restart' }
      : APPLIED
  }

  /** Opens or closes a database according to its latest setting, one change at a time. */
  async #settle(name: string): Promise<void> {
    const work = (this.#settling.get(name) ?? Promise.resolve()).then(() => this.#reconcile(name))
    this.#settling.set(name, work)
    await work
    if (this.#settling.get(name) === work) this.#settling.delete(name)
  }

  async #reconcile(name: string): Promise<void> {
    if (this.#stopping.signal.aborted) return
    const { databaseRouting } = this.#deps
    try {
      if (this.#opened.has(name) && !this.#isWanted(name)) await this.#close(name)
      const setting = this.#wanted.get(name)
      databaseRouting.share(name, setting?.routing ?? null)
      this.#deps.shareKeep(name, setting?.keep)
      const entry = setting?.entry ?? null
      if (entry !== null && this.#takes(entry) && !this.#deps.isServed(name))
        await this.#open(name, entry)
      this.#failures.delete(name)
    } catch (error) {
      if (this.#stopping.signal.aborted) return
      this.#failures.set(name, failure(error))
    }
  }

  /** A node that keeps no copies still connects to the servers that the mesh names. */
  #takes({ path }: DatabaseEntry): boolean {
    return keepsCopies(this.#deps.role ?? 'auto') || (path !== undefined && isUrl(path))
  }

  #isWanted(name: string): boolean {
    const [wanted = null, opened] = [this.#wanted.get(name)?.entry, this.#opened.get(name)]
    return wanted !== null && opened !== undefined && wanted.path === opened.path
  }

  async #open(name: string, entry: DatabaseEntry): Promise<void> {
    const { registry } = this.#deps
    await registry.register({ name, entry, save: false }, this.#stopping.signal)
    this.#opened.set(name, entry)
  }

  async #close(name: string): Promise<void> {
    const { registry, following } = this.#deps
    const request = { name, save: false, force: false }
    // Closing fails while transactions are open or a copy may be the only one, and is then retried.
    if (this.#opened.get(name)?.path !== undefined) await untilDone(registry.unregister(request))
    // An operator may have removed it here after such a failure.
    else if (registry.get(name)?.follow !== undefined)
      await untilDone(following.unfollow(request, { deletes: true }))
    this.#opened.delete(name)
  }
}

function failure(error: unknown): SettingState {
  return error instanceof MeshError
    ? { kind: 'failed', reason: error.message, nextStep: error.nextStep }
    : { kind: 'failed', reason: String(error), nextStep: 'See the log of the node: rdb monitor.' }
}
