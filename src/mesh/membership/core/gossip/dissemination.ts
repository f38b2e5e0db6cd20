/**
 * Updates travel on packets that are sent anyway (SWIM §4.1). Each member that hears an update
 * sends it λ·⌈log10(N+1)⌉ times, least-sent updates first, so that it reaches everyone with high
 * probability and then falls silent.
 *
 * The queue holds one update per member: a newer one replaces the older. Updates stand in buckets
 * by times sent, so filling a packet costs the size of the packet, not of the queue.
 */
import type { Update } from '../types.ts'

/**
 * Upper bounds of encoded sizes, protobuf tags and lengths included. The codec's tests compare them
 * with real encodings.
 */
export const RECORD_OVERHEAD_BYTES = 24
export const LEAVE_OVERHEAD_BYTES = 96
/** Two keys, an incarnation, tags. */
export const CLAIM_BYTES = 96
/** Bytes that a verdict adds to a claim, without the confirmers: a key and two durations. */
export const VERDICT_EXTRA_BYTES = 52
/** A key with its tag. */
export const KEY_BYTES = 36
export const REPORT_BYTES = 56
export const COORDINATE_BYTES = 56
export const PACKET_OVERHEAD_BYTES = 16
export const PROBATION_BYTES = 12
export const PROBE_BYTES = 24
export const PING_REQUEST_BYTES = 96
export const LOAD_BYTES = 48

/** Updates too large for the rest of a packet that are passed over before it counts as full. */
const MISFITS_MAX = 16

export function updateBytes(update: Update): number {
  switch (update.kind) {
    case 'record':
      return update.signed.envelope.length + RECORD_OVERHEAD_BYTES
    case 'left':
      return update.leave.envelope.length + LEAVE_OVERHEAD_BYTES
    case 'failed':
      return CLAIM_BYTES + VERDICT_EXTRA_BYTES + update.confirmedBy.length * KEY_BYTES
    case 'suspect':
    case 'removed':
      return CLAIM_BYTES
  }
}

/** PeerId of the member that the update is about. */
export function updateSubject(update: Update): string {
  switch (update.kind) {
    case 'record':
      return update.signed.record.peerId
    case 'left':
      return update.leave.peerId
    case 'suspect':
    case 'failed':
    case 'removed':
      return update.peerId
  }
}

/** λ·⌈log10(N+1)⌉, where N includes this node (memberlist's `retransmitLimit`). */
export function retransmitLimit(multiplier: number, members: number): number {
  return Math.ceil(multiplier * Math.ceil(Math.log10(members + 1)))
}

interface Broadcast {
  readonly subject: string
  readonly update: Update
  readonly bytes: number
  transmits: number
  /** True once the update was replaced or sent often enough; buckets then drop it. */
  isDone: boolean
}

export class BroadcastQueue {
  readonly #bySubject = new Map<string, Broadcast>()
  /**
   * Queued updates, indexed by times sent. The newest stand last and go first (as in memberlist): a
   * refutation must not wait behind the hundreds of records that a mesh still passes around after
   * its start.
   */
  readonly #buckets: Broadcast[][] = []

  /** Subjects whose updates must not wait for packets that are sent anyway. */
  readonly #pressing = new Set<string>()

  get hasPressing(): boolean {
    return this.#pressing.size > 0
  }

  get size(): number {
    return this.#bySubject.size
  }

  has(subject: string): boolean {
    return this.#bySubject.has(subject)
  }

  /** Replaces any queued update about the same member. */
  push(update: Update, isPressing = true): void {
    const subject = updateSubject(update)
    this.delete(subject)
    const broadcast: Broadcast = {
      subject,
      update,
      bytes: updateBytes(update),
      transmits: 0,
      isDone: false,
    }
    this.#bySubject.set(subject, broadcast)
    if (isPressing) this.#pressing.add(subject)
    this.#put(broadcast)
  }

  delete(subject: string): void {
    const held = this.#bySubject.get(subject)
    if (held === undefined) return
    this.#bySubject.delete(subject)
    this.#pressing.delete(subject)
    held.isDone = true
  }

  clear(): void {
    this.#bySubject.clear()
    this.#pressing.clear()
    this.#buckets.length = 0
  }

  /**
   * Takes updates for one packet, fewest transmits first, and counts each as sent once. Skips the
   * members that the packet already has an update about.
   */
  take(budgetBytes: number, limit: number, skipSubjects: readonly string[] = []): Update[] {
    const taken: Broadcast[] = []
    let left = budgetBytes
    let misfits = 0
    for (let transmits = 0; transmits < this.#buckets.length; transmits++) {
      const bucket = this.#buckets[transmits] as Broadcast[]
      for (let index = bucket.length - 1; index >= 0 && misfits < MISFITS_MAX; index--) {
        const broadcast = bucket[index] as Broadcast
        if (broadcast.isDone || broadcast.transmits !== transmits) {
          bucket.splice(index, 1)
        } else if (broadcast.bytes > left) {
          misfits++
        } else if (!skipSubjects.includes(broadcast.subject)) {
          taken.push(broadcast)
          left -= broadcast.bytes
        }
      }
    }
    for (const broadcast of taken) this.#countTransmit(broadcast, limit)
    return taken.map((broadcast) => broadcast.update)
  }

  /** Counts one transmission of queued news about a member that a packet carried out of turn. */
  markSent(subject: string, limit: number): void {
    const held = this.#bySubject.get(subject)
    if (held !== undefined) this.#countTransmit(held, limit)
  }

  #countTransmit(broadcast: Broadcast, limit: number): void {
    broadcast.transmits++
    if (broadcast.transmits < limit) this.#put(broadcast)
    else this.delete(broadcast.subject)
  }

  #put(broadcast: Broadcast): void {
    while (this.#buckets.length <= broadcast.transmits) this.#buckets.push([])
    const bucket = this.#buckets[broadcast.transmits] as Broadcast[]
    bucket.push(broadcast)
    // Updates that are replaced again and again without being sent must not pile up.
    if (bucket.length > 64 && bucket.length > 2 * this.#bySubject.size) {
      this.#buckets[broadcast.transmits] = bucket.filter(
        (held) => !held.isDone && held.transmits === broadcast.transmits,
      )
    }
  }
}
