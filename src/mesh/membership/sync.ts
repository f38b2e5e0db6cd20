/**
 * Push-pull exchanges of the member table: asks a random member at intervals, or one that the
 * membership machine names, and answers others. core/gossip/push-pull.ts makes the messages; this
 * driver encodes, verifies, bounds and counts them.
 */
import type { Mesh } from '../transport/libp2p/mesh.ts'
import { background } from '../../base/background.ts'
import { type SyncAnswer, syncEntriesIn, type SyncRequest } from './core/gossip/sync-messages.ts'
import { nextSyncMs } from './core/gossip/push-pull.ts'
import type { Membership } from './core/membership.ts'
import type { MembershipEffect } from './core/types.ts'
import { type Random, randomInteger, jittered } from '../../base/core/random.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { RecordVerifier } from './wire/signatures.ts'
import {
  decodeSyncAnswer,
  decodeSyncRequest,
  encodeSyncAnswer,
  encodeSyncRequest,
  syncBytesMax,
} from './wire/sync.ts'
import { withoutDeniedEntries } from './access/denied-peer-filter.ts'
import type { OldPeers } from './access/old-peers.ts'
import { type MayRemove, permittedEntries } from './access/removals.ts'
import { Semaphore } from '../../base/semaphore.ts'

export const SYNC_PROTOCOL = '/reedbase/sync/2.0'
/** Timeout for a whole exchange. */
export const SYNC_TIMEOUT_MS = 5_000
/**
 * Pause before the second sync. The first one misses members that joined elsewhere at the same
 * moment, and whatever did not fit into one exchange.
 */
export const SECOND_SYNC_MS = 2_000
/** Most requests in one exchange: compare, delta and push. */
const requestsMax = 3
/** Exchanges that this node runs at the same time. */
export const SYNCS_AT_ONCE_MAX = 16
export const SYNCS_WAITING_MAX = 64

export interface SyncDriverDeps {
  readonly membership: Pick<
    Membership,
    | 'handleSync'
    | 'syncRequest'
    | 'syncAnswer'
    | 'syncNext'
    | 'takeSyncTurn'
    | 'members'
    | 'countOf'
    | 'topology'
  >
  readonly mesh: Pick<Mesh, 'request' | 'onRequest'>
  /** This node accuses no peer that it refuses itself. */
  readonly isAllowed: (peerId: string) => boolean
  readonly verifier: RecordVerifier
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly perform: (effects: readonly MembershipEffect[]) => void
  readonly mayRemove: MayRemove
  readonly oldPeers: Pick<OldPeers, 'admittedUpdates' | 'admittedEntries'>
}

export class SyncDriver {
  readonly #deps: SyncDriverDeps
  /** One exchange a peer at a time; further callers share it. */
  readonly #running = new Map<string, Promise<boolean>>()
  readonly #slots = new Semaphore({ slots: SYNCS_AT_ONCE_MAX, waitingMax: SYNCS_WAITING_MAX })
  #timer: Timer | null = null
  #isStopped = false
  readonly counters = {
    /** Exchanges that this node asked for and completed. */
    syncs: 0,
    /** Completed exchanges in which both tables were equal. */
    syncsEqual: 0,
    syncFailures: 0,
    /** Exchanges given up because too many were already waiting. */
    syncsRefused: 0,
    syncQuestionsAnswered: 0,
    syncsMalformed: 0,
    /** Entries with an invalid signature or a value out of bounds. */
    syncLinesUnverified: 0,
    syncLinesSent: 0,
    syncLinesReceived: 0,
    syncBytesSent: 0,
    syncBytesReceived: 0,
  }

  constructor(deps: SyncDriverDeps) {
    this.#deps = deps
  }

  /** Begins to answer peers. */
  async start(): Promise<void> {
    await this.#deps.mesh.onRequest(SYNC_PROTOCOL, syncBytesMax, (from, bytes) =>
      this.#answer(from, bytes),
    )
  }

  startAsking(): void {
    this.#arm(SECOND_SYNC_MS)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#timer = null
  }

  /** Makes both tables equal. Returns false when the peer did not answer; never rejects. */
  sync(peerId: string): Promise<boolean> {
    const running =
      this.#running.get(peerId) ??
      this.#withSlot(() => this.#exchange(peerId)).finally(() => this.#running.delete(peerId))
    this.#running.set(peerId, running)
    return running
  }

  async #withSlot(exchange: () => Promise<boolean>): Promise<boolean> {
    if (this.#slots.isFull) {
      this.counters.syncsRefused++
      return false
    }
    return await this.#slots.run(exchange)
  }

  async #exchange(peerId: string): Promise<boolean> {
    const { membership, clock, random, log } = this.#deps
    const untilMs = clock.nowMs() + SYNC_TIMEOUT_MS
    const salt = randomInteger(random, 2 ** 32)
    let request: SyncRequest | null = membership.syncRequest(clock.nowMs(), salt)
    let isPartial = false
    try {
      for (let left = requestsMax; request !== null && left > 0 && !this.#isStopped; left--) {
        const answer: SyncAnswer = await this.#ask(peerId, request, untilMs - clock.nowMs())
        if (request.kind === 'compare' && answer.kind === 'nothing') this.counters.syncsEqual++
        if (answer.kind === 'entries' && answer.isPartial) isPartial = true
        this.#handleEntries(peerId, answer)
        request = membership.syncNext(clock.nowMs(), request, answer)
      }
    } catch (error) {
      this.counters.syncFailures++
      log.debug({ peerId, err: error }, 'push-pull sync failed')
      return false
    }
    this.counters.syncs++
    if (isPartial && this.#timer !== null) this.#arm(SECOND_SYNC_MS)
    return true
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE, ERR_PROTOCOL */
  async #ask(peerId: string, asked: SyncRequest, timeoutMs: number): Promise<SyncAnswer> {
    const { mesh, verifier } = this.#deps
    const request = this.#withoutDenied(asked)
    const encoded = encodeSyncRequest(request)
    this.#countSent(request, encoded)
    const bytes = await mesh.request(peerId, SYNC_PROTOCOL, encoded, {
      timeoutMs: Math.max(1, timeoutMs),
      responseBytesMax: syncBytesMax,
    })
    return this.#received(peerId, bytes, decodeSyncAnswer(bytes, verifier))
  }

  /** @throws MeshError ERR_PROTOCOL, which resets the stream */
  #answer(from: string, bytes: Uint8Array): Uint8Array {
    const { membership, verifier, clock } = this.#deps
    const request = this.#received(from, bytes, decodeSyncRequest(bytes, verifier))
    this.#handleEntries(from, request)
    const answer = this.#withoutDenied(membership.syncAnswer(clock.nowMs(), from, request))
    const encoded = encodeSyncAnswer(answer)
    this.counters.syncQuestionsAnswered++
    this.#countSent(answer, encoded)
    return encoded
  }

  /**
   * Applies a message's entries. Even a message without any shows that the member is up, which ends
   * a suspicion at once.
   */
  #handleEntries(from: string, message: SyncRequest | SyncAnswer): void {
    const { membership, clock, perform, mayRemove, oldPeers } = this.#deps
    const entries = permittedEntries(
      oldPeers.admittedEntries(syncEntriesIn(message)),
      from,
      mayRemove,
    )
    if (!this.#isStopped) perform(membership.handleSync(clock.nowMs(), { from, entries }))
  }

  #withoutDenied<Message extends SyncRequest | SyncAnswer>(message: Message): Message {
    return 'entries' in message
      ? { ...message, entries: withoutDeniedEntries(message.entries, this.#deps.isAllowed) }
      : message
  }

  #countSent(message: SyncRequest | SyncAnswer, bytes: Uint8Array): void {
    this.counters.syncLinesSent += syncEntriesIn(message).length
    this.counters.syncBytesSent += bytes.length
  }

  #received<Message extends SyncRequest | SyncAnswer>(
    from: string,
    bytes: Uint8Array,
    decoded:
      | { readonly ok: true; readonly value: Message; readonly unverified: number }
      | { readonly ok: false; readonly reason: string },
  ): Message {
    if (!decoded.ok) {
      this.counters.syncsMalformed++
      throw new MeshError(
        'ERR_PROTOCOL',
        `${from} sent a malformed sync message: ${decoded.reason}`,
        { details: { peerId: from } },
      )
    }
    this.counters.syncLinesReceived += syncEntriesIn(decoded.value).length
    this.counters.syncLinesUnverified += decoded.unverified
    this.counters.syncBytesReceived += bytes.length
    return decoded.value
  }

  #arm(afterMs: number): void {
    if (this.#isStopped) return
    const { membership, clock, random } = this.#deps
    this.#timer?.cancel()
    this.#timer = clock.setTimer(jittered(random, afterMs), () => {
      const members = membership.countOf('alive') + membership.countOf('suspect') + 1
      this.#arm(nextSyncMs(afterMs, members))
      if (!membership.takeSyncTurn(clock.nowMs())) return
      const alive = membership
        .members()
        .filter(
          ({ state, signed }) =>
            state === 'alive' && !membership.topology.isFellowLeaf(signed.record.peerId),
        )
      const chosen = alive[randomInteger(random, alive.length)]
      if (chosen !== undefined) background(this.sync(chosen.signed.record.peerId))
    })
  }
}
