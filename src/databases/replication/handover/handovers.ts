/**
 * Connects the handovers of this node's copies to the mesh, to commands and to rolling restarts.
 */
import type { NamedNode } from '../takeover/core/record.ts'
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { StreamRemote } from '../../../base/streams/streams.ts'
import { pause } from '../../../base/time/clock.ts'
import type { PlaneDeps } from '../../../base/plane.ts'
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import type { Databases } from '../../databases.ts'
import { chooseSource, type PeerCopy } from '../core/choose-peers.ts'
import { handoverError } from '../follow-error.ts'
import { lentPathOf } from '../paths.ts'
import type { Replica } from '../replica.ts'
import { HANDOVER_PROTOCOL, type Peers } from '../types.ts'
import {
  type Answer,
  ANSWER_BYTES_MAX,
  decodeAnswer,
  decodeQuestion,
  encode,
  type Question,
} from '../wire/handover.ts'
import { Giving } from './giving.ts'
import { RETRY_MS } from './side.ts'
import { Taking } from './taking.ts'

export interface HandoversDeps extends Pick<PlaneDeps, 'clock' | 'log'> {
  readonly membership: MembershipPlane
  readonly databases: Pick<Databases, 'get'>
  readonly replicaOf: (database: string) => Replica | null
  readonly peersOf: (database: string) => Peers
  readonly isStopping: () => boolean
  readonly onDropped: () => void
}

interface Sides {
  readonly giving: Giving
  readonly taking: Taking
  readonly signal: AbortSignal
}

/** Just below the time after which a peer resets the stream of a request. */
const ANSWER_MS = 9_500
/** A restart waits this long for a handover, and a returned node tries this long to undo it. */
const LENDING_MS = 120_000
/** Longest wait for the voters to record a new primary after a handover. */
const CLAIM_MS = 3_000
const CLAIM_POLL_MS = 10
const CAUGHT_UP_MS = 2_000
const CANDIDATES_MAX = 2
const RETURN_TRIES = 3

export class Handovers {
  readonly #deps: HandoversDeps
  readonly #sides = new WeakMap<Replica, Sides>()

  constructor(deps: HandoversDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_PROTOCOL */
  async answer(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    const question = decodeQuestion(bytes)
    if (question !== null) return encode(await this.#answer(from, question).catch(toAnswerError))
    this.#deps.onDropped()
    throw new MeshError('ERR_PROTOCOL', 'a question about a handover is malformed')
  }

  /**
   * Makes the copy at a node the primary. Returns false if that takes longer: then repeat the call.
   * @throws MeshError
   */
  async promote(database: string, node: NamedNode, isRepeat: boolean): Promise<boolean> {
    if (node.peerId === this.#deps.membership.self.peerId)
      return await this.#take(database, isRepeat)
    return (await this.#ask(node, { ask: 'take', database, isRepeat })).type === 'done'
  }

  /** Makes the local copy the primary, even if the primary's faulty file has later writes. */
  async force(database: string, signal: AbortSignal): Promise<void> {
    const { taking } = this.#sidesOf(this.#replica(database))
    for (let isRepeat = false; !(await taking.take(isRepeat, true)); isRepeat = true)
      signal.throwIfAborted()
  }

  /** Goes on with what the last run of this node has left: an offer, or writes that it has lent. */
  async resume(replica: Replica): Promise<void> {
    const { taking, signal } = this.#sidesOf(replica)
    taking.resume()
    if (!existsSync(lentPathOf(replica.folder))) return
    await this.#takeBack(replica, signal)
    if (!signal.aborted && !this.#deps.isStopping())
      await rm(lentPathOf(replica.folder), { force: true })
  }

  /** Resolves when no primary has paused its writes for this copy. */
  async untilUnpaused(replica: Replica): Promise<void> {
    await this.#sides.get(replica)?.taking.untilUnpaused()
  }

  /** Hands the writes to the nearest follower: until this node has restarted, or for good. */
  async lend(replica: Replica, takesBack: boolean): Promise<void> {
    const { databases, peersOf, clock, log } = this.#deps
    const { database } = replica
    const copies = peersOf(database).copies()
    if (!copies.some(({ role }) => role === 'follower')) return
    const ready = databases
      .get(database)
      .candidates()
      .filter((copy) => copy.ready)
    // Reports of a lag may be old, so one that seems behind still gets its chance, but last.
    const rank = ({ peerId, roundTripMs }: PeerCopy): number => {
      const { isOrphaned, lagMs = null } = ready.find((copy) => copy.peerId === peerId) ?? {}
      const isBehind = isOrphaned === true || (lagMs ?? 0) >= CAUGHT_UP_MS
      return (roundTripMs ?? LENDING_MS) + (isBehind ? LENDING_MS : 0)
    }
    const candidates = copies
      .filter(({ role, isUp }) => role === 'follower' && isUp)
      .filter(({ peerId }) => peersOf(database).mayTakeWrites(peerId))
      .filter(({ peerId }) => ready.some((copy) => copy.peerId === peerId))
      .sort((a, b) => rank(a) - rank(b))
    const untilMs = clock.nowMs() + LENDING_MS
    let reason = 'no follower that may write is up with a whole copy'
    for (const node of candidates.slice(0, CANDIDATES_MAX)) {
      try {
        if (takesBack) await writeFile(lentPathOf(replica.folder), '', { mode: 0o600 })
        await this.#promoteUntil(database, node, untilMs)
        return
      } catch (error) {
        reason = errorMessage(error)
      }
    }
    if (replica.role === 'primary') await rm(lentPathOf(replica.folder), { force: true })
    const until =
      replica.policy?.isAutomatic === true ? 'for a takeover' : 'while this node restarts'
    log.warn({ database }, `Writes to ${database} wait ${until}: ${reason}.`)
  }

  async #take(database: string, isRepeat: boolean): Promise<boolean> {
    const { isStopping, membership } = this.#deps
    if (isStopping() && !isRepeat)
      throw handoverError(`${membership.self.name} is stopping`, 'Choose another follower.')
    const replica = this.#replica(database)
    const isTaken = await this.#sidesOf(replica).taking.take(isRepeat)
    if (isTaken) await this.#untilClaimed(replica)
    return isTaken
  }

  /**
   * Waits until the voters have recorded this node as the primary. If the old primary left before
   * that, its synchronous follower would take it for dead, and take over.
   */
  async #untilClaimed(replica: Replica): Promise<void> {
    const { clock } = this.#deps
    const untilMs = clock.nowMs() + CLAIM_MS
    while ((replica.lease?.hold ?? null) !== null && clock.nowMs() < untilMs)
      await pause(clock, CLAIM_POLL_MS)
  }

  async #takeBack(replica: Replica, signal: AbortSignal): Promise<void> {
    const { membership, peersOf, clock, log } = this.#deps
    const { database } = replica
    const peers = peersOf(database)
    const untilMs = clock.nowMs() + LENDING_MS
    let reason = 'this copy has not caught up'
    let tries = 0
    for (; tries < RETURN_TRIES && clock.nowMs() < untilMs; await pause(clock, RETRY_MS, signal)) {
      const follower = replica.follower
      if (follower === null || signal.aborted || this.#deps.isStopping()) return
      if ((follower.lagMs ?? Infinity) >= CAUGHT_UP_MS) continue
      if (chooseSource(peers.copies(), peers.sourceInUse())?.takesWrites !== true) continue
      tries++
      try {
        await this.#promoteUntil(database, membership.self, untilMs)
        return
      } catch (error) {
        reason = errorMessage(error)
      }
    }
    log.warn(
      { database },
      `The writes of ${database} did not return after the restart: ${reason}. Run rdb db:promote ${database} here.`,
    )
  }

  async #promoteUntil(database: string, node: NamedNode, untilMs: number): Promise<void> {
    for (let isRepeat = false; !(await this.promote(database, node, isRepeat)); isRepeat = true)
      if (this.#deps.clock.nowMs() >= untilMs)
        throw new Error(`the handover takes longer than ${LENDING_MS / 1000} s`)
  }

  async #answer(peerId: string, question: Question): Promise<Answer> {
    const { permissions, nameOf, self } = this.#deps.membership
    const peer = { peerId, name: nameOf(peerId) }
    const remote: StreamRemote = { kind: 'peer', peerId }
    // Only a peer that was allowed to pause can end a pause, and it must learn how that went.
    if (question.ask !== 'commit' && question.ask !== 'cancel') {
      permissions.check('writes', { remote, visited: [] })
      if (question.ask !== 'take') permissions.checkFetch(remote)
      else if (!permissions.allows('settings', [peerId]))
        throw new MeshError('ERR_FORBIDDEN', `${self.name} takes no orders from ${peer.name}`, {
          nextStep: `Run the command at ${self.name}, or add ${peerId} to peers.settings there.`,
        })
    }
    const { giving } = this.#sidesOf(this.#replica(question.database))
    switch (question.ask) {
      case 'prepare':
        return await giving.prepare(question.held)
      case 'pause':
        return await giving.pause(peer, question.held)
      case 'commit':
        return await giving.commit(peer, question.id)
      case 'cancel':
        giving.cancel(peerId)
        return { type: 'done' }
      case 'take':
        return {
          type: (await this.#take(question.database, question.isRepeat)) ? 'done' : 'working',
        }
    }
  }

  async #ask(peer: NamedNode, question: Question, signal?: AbortSignal): Promise<Answer> {
    const options = { timeoutMs: ANSWER_MS, responseBytesMax: ANSWER_BYTES_MAX }
    const bytes = await this.#deps.membership.mesh
      .request(peer.peerId, HANDOVER_PROTOCOL, encode(question), {
        ...options,
        ...(signal && { signal }),
      })
      .catch((error: unknown) => {
        throw handoverError(
          `${peer.name} does not answer`,
          'Check that node and the network.',
          error,
        )
      })
    return decodeAnswer(bytes)
  }

  /** @throws MeshError ERR_HANDOVER */
  #replica(database: string): Replica {
    const replica = this.#deps.replicaOf(database)
    if (replica !== null && !replica.closing.aborted) return replica
    throw handoverError(
      `${this.#deps.membership.self.name} has no copy of the DuckDB database ${database}`,
      `Choose a follower: rdb db:nodes ${database} shows them.`,
    )
  }

  #sidesOf(replica: Replica): Sides {
    const known = this.#sides.get(replica)
    if (known !== undefined) return known
    const { membership, peersOf, clock, log } = this.#deps
    const { database, folder, closing: signal } = replica
    const deps = { replica, database, folder, self: membership.self, signal, clock, log }
    const giving = new Giving(deps)
    const taking = new Taking({
      ...deps,
      peers: peersOf(database),
      isStopping: this.#deps.isStopping,
      ask: (peer, question, asking) => this.#ask(peer, question, asking),
    })
    replica.giving = giving
    replica.beforeClose(() => Promise.all([giving.close(), taking.close()]))
    const sides = { giving, taking, signal }
    this.#sides.set(replica, sides)
    return sides
  }
}

function toAnswerError(error: unknown): MeshError {
  if (error instanceof MeshError) return error
  const nextStep = 'Check the disks of both nodes: each needs room for further copies of the file.'
  return handoverError(errorMessage(error), nextStep, error)
}
