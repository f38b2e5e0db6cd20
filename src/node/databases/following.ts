/** Lets the running node begin and stop following a database. */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { MeshError } from '../../base/errors.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import type { DatabaseViews } from '../../databases/database-views.ts'
import type { Databases } from '../../databases/databases.ts'
import { fetchedCopyOf, unmergedFiles } from '../../databases/replication/copy-folders.ts'
import { followError, unfitError } from '../../databases/replication/follow-error.ts'
import type { Follower } from '../../databases/replication/follower/follower.ts'
import { replicaOf } from '../../databases/replication/open-replication.ts'
import { copyFolderOf, savedRolePathOf } from '../../databases/replication/paths.ts'
import { type FetchProgress, rateOf } from '../../databases/replication/progress-text.ts'
import { servedNodes } from '../../queries/routing/served-nodes.ts'
import type { DatabaseRegistry, Unregistration } from './database-registry.ts'
import { entryOf } from './database-routing.ts'
import type { DatabaseEntry, RegistryProgress, RegistryView } from './views.ts'

const POLL_MS = 100
/** Most problems pass sooner, as when the source restarts. */
const STUCK_AFTER_MS = 5_000

export interface FollowingDeps {
  readonly dataDir: string
  readonly registry: DatabaseRegistry
  readonly databases: Pick<Databases, 'get'>
  readonly databaseViews: DatabaseViews
  readonly clock: Clock
}

export interface FollowRequest {
  readonly name: string
  /** They replace the same settings of a database that is followed already. */
  readonly settings: DatabaseEntry
  readonly save: boolean
  /** Accepts whatever the source has, in place of the own data. */
  readonly reset: boolean
}

export class Following {
  readonly #deps: FollowingDeps

  constructor(deps: FollowingDeps) {
    this.#deps = deps
  }

  /**
   * Begins to follow, unless the node does already. Does not wait for the copy.
   * @param checkChange throws if the settings of a followed database must not be changed here
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_FOLLOW, and as `DatabaseRegistry.register`
   */
  async follow(
    { name, settings, save, reset }: FollowRequest,
    checkChange: (name: string) => void,
  ): Promise<RegistryView> {
    const { registry, databases } = this.#deps
    const known = registry.get(name)
    const follower = (): Follower | null => replicaOf(databases.get(name))?.follower ?? null
    if (known !== undefined && known.follow === undefined) {
      // A former primary follows since a handover, although its settings name a path.
      if (follower() !== null && Object.keys(settings).length === 0) {
        if (reset) follower()?.reset()
        return registry.view(name)
      }
      throw new MeshError(
        'ERR_DATABASE_IN_USE',
        `this node serves ${name} from ${known.path}, so it cannot follow it`,
        {
          nextStep: `Run the command on a node without ${name}. To give up this copy for a followed one, run rdb db:unregister ${name} first; its data stay where they are.`,
          details: { database: name },
        },
      )
    }
    const before = known === undefined ? null : entryOf(known)
    const entry = { ...before, ...settings, follow: true }
    const isSame = isDeepStrictEqual(entryOf(registry.parse(name, entry)), before)
    if (before === null) this.checkFollowable(name)
    else if (!isSame) {
      checkChange(name)
      await untilDone(registry.unregister({ name, save: false, force: false }))
    }
    const view = isSame ? registry.view(name) : await registry.register({ name, entry, save })
    if (reset) follower()?.reset()
    return view
  }

  /** @throws MeshError ERR_DATABASE_UNKNOWN, ERR_FOLLOW */
  checkFollowable(name: string): void {
    const { databases, databaseViews } = this.#deps
    servedNodes(databaseViews, name)
    const database = databases.get(name)
    const kinds = database.remoteCopies().map(({ offer }) => offer.engine)
    if (database.local !== null) kinds.push(database.local.engine.kind)
    if (!kinds.includes('duckdb')) throw unfitError(name, kinds[0] ?? '')
  }

  /**
   * Yields the progress until the copy is served, and in step with its source.
   * @throws MeshError with the follower's problem, once that lasts; the signal's reason
   */
  async *untilServed(name: string, signal?: AbortSignal): AsyncGenerator<FetchProgress, void> {
    const { databases, registry, clock } = this.#deps
    let first: { readonly atMs: number; readonly doneBytes: number } | null = null
    let best = { atMs: clock.nowMs(), doneBytes: 0 }
    for (;;) {
      signal?.throwIfAborted()
      const database = databases.get(name)
      const replica = replicaOf(database)
      if (replica === null || registry.isStopped)
        throw followError(`this node has stopped following ${name}`, 'Run the command again.')
      const follower = replica.follower
      // The copy has taken over the writes.
      if (follower === null) return
      const { problem, progress, isConfirmed } = follower
      if (isConfirmed && problem === null && database.local?.ready === true) return
      const atMs = clock.nowMs()
      const { doneBytes = 0, totalBytes = 0 } = progress ?? {}
      // The rate counts from the first bytes, which may have been here already.
      if (doneBytes > 0 && doneBytes < (first?.doneBytes ?? Infinity)) first = { atMs, doneBytes }
      const trouble = problem ?? (isConfirmed ? (replica.engine?.refusal() ?? null) : null)
      if (trouble === null || doneBytes > best.doneBytes) best = { atMs, doneBytes }
      const isFinal = follower.isRefusing || trouble?.code === 'ERR_FORBIDDEN'
      const isStuck = atMs - best.atMs > (isFinal ? STUCK_AFTER_MS / 2 : STUCK_AFTER_MS)
      if (trouble !== null && isStuck) throw trouble
      const bytesPerSecond =
        first === null ? null : rateOf(doneBytes - first.doneBytes, atMs - first.atMs)
      yield { doneBytes, totalBytes, bytesPerSecond }
      await pause(clock, POLL_MS, signal)
    }
  }

  /**
   * Stops serving a followed database, and deletes its fetched files. Also deletes those of a
   * database that is no longer followed.
   * @throws MeshError ERR_DATABASE_IN_USE, and as `DatabaseRegistry.unregister`
   */
  async *unfollow(
    request: Unregistration,
    { deletes }: { readonly deletes: boolean },
  ): AsyncGenerator<RegistryProgress, void, void> {
    const { registry, dataDir } = this.#deps
    const { name, force } = request
    // The name becomes part of a path that is deleted.
    registry.parse(name, { follow: true })
    const known = registry.get(name)
    if (known !== undefined && known.follow === undefined)
      throw new MeshError(
        'ERR_DATABASE_IN_USE',
        `this node has files of its own for ${name}: ${known.path}`,
        { nextStep: `To stop serving it, run rdb db:unregister ${name}. That deletes nothing.` },
      )
    const folder = copyFolderOf(dataDir, name)
    const hasUnmerged = (): boolean => unmergedFiles(dataDir, name).length > 0
    const hasFiles = fetchedCopyOf(dataDir, name) !== null || hasUnmerged()
    if (deletes && !force && hasUnmerged())
      throw new MeshError(
        'ERR_DATABASE_IN_USE',
        `${name} is not deleted here, because a takeover has left commits in ${unmergedFiles(dataDir, name).join(', ')}`,
        { nextStep: `Move or delete that first, or run rdb db:unfollow ${name} --force.` },
      )
    const risk = force || !deletes ? null : await this.#riskOf(name)
    if (risk !== null)
      throw new MeshError('ERR_DATABASE_IN_USE', `${name} is not deleted here, because ${risk}`, {
        nextStep: `Let another node take the writes of ${name} (rdb db:promote ${name} there), or start the one that does. rdb db:unregister ${name} keeps the files, and rdb db:unfollow ${name} --force deletes them all the same.`,
        details: { database: name },
      })
    const afterClose = async (): Promise<void> => {
      // A handover or takeover may have come in between.
      const isKept = !deletes || (!force && (hasUnmerged() || (await hasPartInHandover(folder))))
      if (!isKept) await rm(folder, { recursive: true, force: true, maxRetries: 3 })
    }
    const done = (view: RegistryView): RegistryProgress => ({
      kind: 'done',
      view: existsSync(folder) ? this.withKeptFiles(view) : { ...view, deleted: folder },
    })
    if (known === undefined && hasFiles && deletes)
      yield done(await registry.clear(name, afterClose))
    else
      for await (const progress of registry.unregister({ ...request, afterClose }))
        yield progress.kind === 'done' ? done(progress.view) : progress
  }

  /** Adds a note if the data folder still has fetched files of the database. */
  withKeptFiles(view: RegistryView): RegistryView {
    const copy = fetchedCopyOf(this.#deps.dataDir, view.name)
    if (copy === null) return view
    const note = `The fetched files stay in ${copy.folder}. rdb db:unfollow ${view.name} deletes them.`
    return { ...view, notes: [...view.notes, note] }
  }

  /**
   * Says why the fetched files may hold data that no other node has; null if they cannot. Other
   * followers do not count: they may be deleting their files at this moment, too.
   */
  async #riskOf(name: string): Promise<string | null> {
    const { databases, dataDir } = this.#deps
    const copy = fetchedCopyOf(dataDir, name)
    if (copy === null) return null
    const database = databases.get(name)
    const role = replicaOf(database)?.copyRole
    if (copy.isPrimary || role?.kind === 'source') return 'this copy is its primary'
    if (await hasPartInHandover(copy.folder)) return 'it still has a part in a handover'
    const { readHeldState } = await import('../../databases/replication/follower/held-state.ts')
    const held = await readHeldState(copy.folder).catch((error: unknown) => {
      if (error instanceof MeshError) return error
      throw error
    })
    if (held === null) return null
    if (held instanceof MeshError) return held.message.replace(/\.$/, '')
    if (role?.kind === 'follower' && role.follower.isRefusing)
      return 'its source lacks data that this copy has'
    const hasSource = database.remoteCopies().some(({ offer: { server }, state, ready }) => {
      const report = state === 'alive' && ready ? server?.report : null
      return report?.state === 'primary' && report.system === held.stamp.identity
    })
    return hasSource ? null : 'its source is not up, so that this may be the only copy'
  }
}

/** A former primary keeps its record. That is spent once the copy has a state of the next one. */
async function hasPartInHandover(folder: string): Promise<boolean> {
  if (!existsSync(savedRolePathOf(folder))) return false
  const { readSavedRole } = await import('../../databases/replication/handover/saved-role.ts')
  const { readHeldState } = await import('../../databases/replication/follower/held-state.ts')
  try {
    const savedRole = await readSavedRole(folder)
    if (savedRole?.part !== 'follower' || savedRole.offer !== null) return true
    const held = (await readHeldState(folder))?.stamp
    const granted = savedRole.grant?.history
    if (held === undefined || granted === undefined) return true
    // Another identity means that an operator has reset the copy since.
    return held.identity === granted.identity && held.epoch < granted.epoch
  } catch (error) {
    if (error instanceof MeshError) return true
    throw error
  }
}

/** Runs a change of the registry to its end. */
export async function untilDone(steps: AsyncIterable<RegistryProgress>): Promise<void> {
  for await (const { kind } of steps) if (kind === 'done') return
}
