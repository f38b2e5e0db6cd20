/**
 * Keeps a DuckDB primary from becoming a second writer, as on a cloned machine with a new identity.
 * core/first-primary.ts decides which primary steps back. If both primaries are sources of
 * followers, writer/core/primary-choice.ts decides by their histories instead.
 *
 * A primary steps back at once, so that it takes no write. That becomes permanent when the other
 * node confirms that it has its file open. Until then, it may be a crashed node that this node
 * replaces, or a node that serves the very same file.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { Databases } from '../databases.ts'
import { type Claimant, keeperAmong } from './core/first-primary.ts'
import { copyRoleOf } from './core/offered-role.ts'
import type { Replica } from './replica.ts'

/** Interval of the checks while a local primary has a rival. */
const RECHECK_MS = 250

interface SecondPrimariesDeps {
  readonly membership: Pick<MembershipPlane, 'members' | 'mesh' | 'nameOf' | 'self'>
  readonly databases: Pick<Databases, 'get'>
  readonly replicas: () => readonly Replica[]
  readonly clock: Clock
  readonly log: Log
}

export class SecondPrimaries {
  readonly #deps: SecondPrimariesDeps
  /** The copies that have served without a rival, each with the time at which a rival appeared. */
  readonly #established = new WeakMap<Replica, number | null>()
  readonly #confirming = new WeakSet<Replica>()
  #timer: Timer | null = null
  #isStopped = false

  constructor(deps: SecondPrimariesDeps) {
    this.#deps = deps
  }

  /** Call it after each change of the members or of the local copies. */
  readonly check = (): void => {
    if (this.#isStopped) return
    const contested = this.#deps.replicas().filter((replica) => this.#check(replica))
    this.#timer?.cancel()
    this.#timer = contested.length === 0 ? null : this.#deps.clock.setTimer(RECHECK_MS, this.check)
  }

  /** Lets a primary that has stepped back take writes again. @throws MeshError ERR_NOT_PRIMARY */
  async promote(replica: Replica): Promise<void> {
    const { database } = replica
    const [rival] = this.#rivalsOf(replica)
    if (rival !== undefined) {
      const name = this.#deps.membership.nameOf(rival.peerId)
      throw new MeshError('ERR_NOT_PRIMARY', `${name} is still the primary of ${database}`, {
        nextStep: `If the file here has the right data, run rdb db:unregister ${database} at ${name}, and then this command again.`,
      })
    }
    this.#established.delete(replica)
    await replica.stepBack.end()
    this.#deps.log.warn({ database }, `an operator made this node the primary of ${database}`)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Returns whether the copy must be checked again soon. */
  #check(replica: Replica): boolean {
    const { membership, databases, clock } = this.#deps
    const { stepBack } = replica
    // A follower that takes the writes over is no newcomer.
    if (replica.follower !== null) this.#established.set(replica, null)
    if (!replica.hasPrimaryFile || stepBack.isPermanent) return false
    const rivals = this.#rivalsOf(replica)
    if (rivals.length === 0) {
      const isServing = membership.members.selfState === 'alive' && replica.engine?.isReady()
      if (isServing === true) this.#established.set(replica, null)
      stepBack.cancel()
      return false
    }
    const isInUse = databases.get(replica.database).primary?.peerId === membership.self.peerId
    const isNew = !this.#established.has(replica) && !isInUse
    // Followers depend on a source that is in use, so the plain primary steps back.
    if (replica.source !== null && !isNew) return false
    const sinceMs = this.#established.get(replica) ?? clock.nowMs()
    if (!isNew) this.#established.set(replica, sinceMs)
    const { peerId, datagramEpoch: startedMs } = membership.members.self.record
    const rivalryMs = clock.nowMs() - sinceMs
    const keeper = keeperAmong({ peerId, startedMs }, rivals, { isNew, rivalryMs })
    if (keeper !== null) {
      stepBack.begin(membership.nameOf(keeper.peerId))
      background(this.#confirm(replica, keeper.peerId))
    }
    return true
  }

  async #confirm(replica: Replica, keeper: string): Promise<void> {
    if (this.#confirming.has(replica)) return
    const { membership, databases, log } = this.#deps
    const { database, stepBack } = replica
    this.#confirming.add(replica)
    try {
      // The ping opens the connection that the question below needs.
      await membership.mesh.ping(keeper)
      // DuckDB locks a primary's file, so two files that are open at once are different files.
      await replica.engine?.open()
      if (!(await databases.get(database).opensFileAt(keeper))) return
      const isStillRival = this.#rivalsOf(replica).some(({ peerId }) => peerId === keeper)
      if (isStillRival && !this.#isStopped) await stepBack.makePermanent()
    } catch (error) {
      log.debug({ database, err: error }, 'the other primary is not confirmed yet')
    } finally {
      this.#confirming.delete(replica)
    }
  }

  #rivalsOf({ database, source }: Replica): Claimant[] {
    return this.#deps.databases
      .get(database)
      .candidates()
      .filter(({ offer, role, ready }) => offer.engine === 'duckdb' && role === 'primary' && ready)
      .filter(
        ({ state, offer }) =>
          state !== 'failed' && (source === null || copyRoleOf(offer) === 'plain'),
      )
      .map(({ peerId, member, offer }) => ({
        peerId,
        startedMs: member.signed.record.datagramEpoch,
        isSource: copyRoleOf(offer) === 'source',
      }))
  }
}
