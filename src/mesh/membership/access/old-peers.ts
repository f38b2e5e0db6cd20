/**
 * Keeps running nodes of releases before `OLDEST_PEER_VERSION` out. Their records never reach the
 * member table, and each such record closes this node to the peer for a while. The refusal must end
 * by itself, because only a new connection can show that the peer has been upgraded.
 *
 * Failed and stopped members may have any version: their records are stored data.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { isTooOld, OLDEST_PEER_VERSION } from '../../../base/core/version-text.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { MemberRecord, SyncEntry, Update } from '../core/types.ts'

export const REFUSED_MS = 10_000
/** A refusal is logged again after this time, and stays in the node's status for as long. */
const REMIND_MS = 600_000
const PEERS_MAX = 4_096

interface OldPeersDeps {
  /** The incarnation of the member table's record of a peer. */
  readonly incarnationOf: (peerId: string) => number | undefined
  /** Called when a refusal begins, or an upgrade ends it. */
  readonly handleChange: () => void
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Pick<Log, 'error'>
}

interface Refusal {
  readonly record: MemberRecord
  readonly atMs: number
  readonly loggedMs: number
}

export class OldPeers {
  readonly #deps: OldPeersDeps
  readonly #refusals = new RecentMap<string, Refusal>(PEERS_MAX)
  #lastPeerId = ''

  constructor(deps: OldPeersDeps) {
    this.#deps = deps
  }

  isRefused(peerId: string): boolean {
    return this.#within(REFUSED_MS, peerId) !== null
  }

  /** The latest refusal; null if there has been none lately. */
  get problem(): MeshError | null {
    const refusal = this.#within(REMIND_MS, this.#lastPeerId)
    return refusal && errorOf(refusal.record)
  }

  /** @throws MeshError ERR_PEER_VERSION */
  check(peerId: string): void {
    const refusal = this.#within(REFUSED_MS, peerId)
    if (refusal !== null) throw errorOf(refusal.record)
  }

  admittedUpdates(updates: readonly Update[]): readonly Update[] {
    return updates.filter(
      (update) => update.kind !== 'record' || this.#admits(update.signed.record),
    )
  }

  admittedEntries(entries: readonly SyncEntry[]): readonly SyncEntry[] {
    return entries.filter(
      ({ state, signed }) => state === 'failed' || state === 'left' || this.#admits(signed.record),
    )
  }

  #admits(record: MemberRecord): boolean {
    const { incarnationOf, handleChange, clock, log } = this.#deps
    const { peerId, incarnation } = record
    const last = this.#refusals.get(peerId)
    if (!isTooOld(record.softwareVersion)) {
      if (last !== undefined && incarnation > last.record.incarnation) {
        this.#refusals.delete(peerId)
        handleChange()
      }
      return true
    }
    // Gossip may still carry a record from before the upgrade.
    if (incarnation < (incarnationOf(peerId) ?? 0)) return false
    const atMs = clock.nowMs()
    const isLogged = last !== undefined && atMs - last.loggedMs < REMIND_MS
    this.#refusals.set(peerId, { record, atMs, loggedMs: isLogged ? last.loggedMs : atMs })
    this.#lastPeerId = peerId
    const { code, message, nextStep } = errorOf(record)
    if (!isLogged) log.error({ peerId, code }, `${message} ${nextStep}`)
    handleChange()
    return false
  }

  #within(spanMs: number, peerId: string): Refusal | null {
    const refusal = this.#refusals.get(peerId)
    return refusal !== undefined && this.#deps.clock.nowMs() - refusal.atMs < spanMs
      ? refusal
      : null
  }
}

function errorOf({ name, peerId, softwareVersion }: MemberRecord): MeshError {
  return new MeshError(
    'ERR_PEER_VERSION',
    `${name} runs version ${softwareVersion}, and this node refuses peers older than ${OLDEST_PEER_VERSION}.`,
    { details: { peerId, version: softwareVersion } },
  )
}
