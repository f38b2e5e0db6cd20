/**
 * This node's table of the other members. Beside the map by PeerId, two pools allow a random pick
 * in O(1): the active members (alive or suspect), which are probed and gossiped to, and the failed
 * ones, which are retried.
 */
import { assert } from '../../../../base/core/assert.ts'
import { randomInteger, type Random } from '../../../../base/core/random.ts'
import { hashPeerId } from '../detection/observers.ts'
import type { Suspicion } from '../detection/suspicion.ts'
import type {
  Evidence,
  FailedUpdate,
  Member,
  MemberRecord,
  PathFinding,
  SignedLeave,
  SignedRecord,
  MemberState,
} from '../types.ts'
import type { HeldState } from './precedence.ts'

export interface MemberEntry {
  readonly peerId: string
  /** `hashPeerId` of the PeerId. */
  readonly hash: number
  signed: SignedRecord
  /** The incarnation of the record, or of the leave if that is higher. */
  incarnation: number
  state: HeldState
  stateSinceMs: number
  /** Set exactly while the state is suspect. */
  suspicion: Suspicion | null
  /** A verdict about this incarnation that awaits a second source, and the member that sent it. */
  heardVerdict: { readonly update: FailedUpdate; readonly via: string } | null
  accusers: readonly string[]
  leave: SignedLeave | null
  /** The node where an operator removed the member, which then has no signed leave. */
  removedBy: string | null
  /** The only member whose table lists this one as dead, unsigned; null with better evidence. */
  tombstoneOf: string | null
  /** True if the member has been active here, and is not known from a tombstone alone. */
  wasMet: boolean
  /** Start of the member's absence, while it is failed or on probation. */
  awaySinceMs: number
  /** True if the member failed together with many others; it then returns without probation. */
  cutOff: boolean
  /** End of the probation after a failure, or null. The state stays failed until then. */
  probationUntilMs: number | null
  /** The length of its probation, from its first return until it is readmitted. */
  probationMs: number | null
  /** Probes that were due since its probation ran out. */
  probationProbes: number
  /** The evidence of its last failure. */
  failedFor: Evidence
  /** True if the member fails and returns repeatedly; see flap-damping.ts. */
  flapping: boolean
  /** Time until which the member counts as busy, after an overload or a refuted suspicion. */
  busyUntilMs: number
  /** Time until which the member may be gone, because its connection has broken. */
  doubtedUntilMs: number
  /** The path that the last event about it named. */
  reportedPath: PathFinding
  /** Smoothed round trip and its mean deviation (RFC 6298 §2); null before the first sample. */
  rtt: { readonly smoothedMs: number; readonly deviationMs: number } | null
  /**
   * True for a tombstone that syncs no longer offer, because half its time has passed or its age is
   * unknown: otherwise tables would renew one another's tombstones for ever.
   */
  silent: boolean
  /** The round of the probe ring that this entry was shuffled into. */
  ringRound: number
  /** The entry's index in its pool, or -1. A separate map of indexes would double the memory. */
  poolIndex: number
  /** The cached public view, built on demand. */
  view: Member | null
}

/** A suspect counts as active until it is declared failed (SWIM §4.2). */
export function isActive({ state }: { readonly state: MemberState | undefined }): boolean {
  return state === 'alive' || state === 'suspect'
}

/** Whether a member is up, or has failed and is missed. */
export function isExpected({
  state,
  isDispensable,
}: Pick<Member, 'state' | 'isDispensable'>): boolean {
  return state !== 'left' && (state !== 'failed' || isDispensable !== true)
}

/** A member with a copy of a database is expected back after it has left. */
export function holdsCopy({ databases }: Pick<MemberRecord, 'databases'>): boolean {
  return databases.length > 0
}

/** Whether an active member is suspected, or silent since its connection broke a moment ago. */
export function isDoubted(nowMs: number, { state, doubtedUntilMs }: MemberEntry): boolean {
  return state === 'suspect' || nowMs < doubtedUntilMs
}

/** Whether a member failed by mere silence, without a sign that its process or host is gone. */
function mayHang({ state, probationUntilMs, failedFor }: MemberEntry): boolean {
  return state === 'failed' && probationUntilMs === null && failedFor === 'probe'
}

export class MemberPool {
  readonly #items: MemberEntry[] = []
  #version = 0

  get size(): number {
    return this.#items.length
  }

  get items(): readonly MemberEntry[] {
    return this.#items
  }

  /** Changes whenever a member enters or leaves the pool. */
  get version(): number {
    return this.#version
  }

  add(entry: MemberEntry): void {
    if (this.#has(entry)) return
    this.#version++
    entry.poolIndex = this.#items.length
    this.#items.push(entry)
  }

  delete(entry: MemberEntry): void {
    if (!this.#has(entry)) return
    this.#version++
    const index = entry.poolIndex
    entry.poolIndex = -1
    const last = this.#items.pop() as MemberEntry
    if (last !== entry) {
      this.#items[index] = last
      last.poolIndex = index
    }
  }

  /** Up to `count` different members, never `exclude`, uniformly. O(count). */
  sample(random: Random, count: number, exclude: MemberEntry | null = null): MemberEntry[] {
    const excluded = exclude !== null && this.#has(exclude) ? exclude.poolIndex : Infinity
    const available = this.#items.length - (excluded === Infinity ? 0 : 1)
    const wanted = Math.min(count, available)
    const chosen = new Set<number>()
    // Floyd's sampling over the indexes without `excluded`: exactly `wanted` draws.
    for (let bound = available - wanted; bound < available; bound++) {
      const drawn = randomInteger(random, bound + 1)
      chosen.add(chosen.has(drawn) ? bound : drawn)
    }
    return Array.from(
      chosen,
      (index) => this.#items[index >= excluded ? index + 1 : index] as MemberEntry,
    )
  }

  #has(entry: MemberEntry): boolean {
    return this.#items[entry.poolIndex] === entry
  }
}

/** Shared by all members that were never accused. */
const NOBODY: readonly string[] = Object.freeze([])

export class MemberTable {
  readonly active = new MemberPool()
  readonly failed = new MemberPool()
  readonly #entries = new Map<string, MemberEntry>()
  /** Failed and left members, oldest first. */
  readonly #tombstones = new Set<MemberEntry>()
  readonly #counts: Record<HeldState, number> = { alive: 0, suspect: 0, failed: 0, left: 0 }

  get size(): number {
    return this.#entries.size
  }

  count(state: HeldState): number {
    return this.#counts[state]
  }

  get(peerId: string): MemberEntry | undefined {
    return this.#entries.get(peerId)
  }

  /** Whether this member is known and active. */
  isActive(peerId: string): boolean {
    const entry = this.#entries.get(peerId)
    return entry !== undefined && isActive(entry)
  }

  entries(): IterableIterator<MemberEntry> {
    return this.#entries.values()
  }

  tombstones(): MemberEntry[] {
    return [...this.#tombstones]
  }

  oldestTombstone(): MemberEntry | null {
    for (const entry of this.#tombstones) return entry
    return null
  }

  add(nowMs: number, signed: SignedRecord, state: HeldState): MemberEntry {
    const { peerId, incarnation } = signed.record
    const entry: MemberEntry = {
      peerId,
      hash: hashPeerId(peerId),
      signed,
      incarnation,
      state,
      stateSinceMs: nowMs,
      suspicion: null,
      heardVerdict: null,
      accusers: NOBODY,
      leave: null,
      removedBy: null,
      tombstoneOf: null,
      wasMet: false,
      awaySinceMs: 0,
      cutOff: false,
      probationUntilMs: null,
      probationMs: null,
      probationProbes: 0,
      failedFor: 'table',
      flapping: false,
      busyUntilMs: -Infinity,
      doubtedUntilMs: -Infinity,
      reportedPath: 'unknown',
      rtt: null,
      silent: false,
      ringRound: -1,
      poolIndex: -1,
      view: null,
    }
    this.#entries.set(peerId, entry)
    this.#enter(entry)
    return entry
  }

  setState(nowMs: number, entry: MemberEntry, state: HeldState): void {
    this.#exit(entry)
    entry.state = state
    entry.stateSinceMs = nowMs
    entry.view = null
    this.#enter(entry)
  }

  remove(entry: MemberEntry): void {
    this.#exit(entry)
    this.active.delete(entry)
    this.#entries.delete(entry.peerId)
  }

  view(entry: MemberEntry): Member {
    entry.view ??= {
      signed: entry.signed,
      state: entry.state,
      stateSinceMs: entry.stateSinceMs,
      suspectedBy: entry.suspicion === null ? entry.accusers : [...entry.suspicion.accusers],
      probationUntilMs: entry.probationUntilMs,
      ...(entry.probationUntilMs !== null && { probationFor: entry.failedFor }),
      ...(mayHang(entry) && { mayHang: true }),
      flapping: entry.flapping,
      removedBy: entry.removedBy,
      wasMet: entry.wasMet,
      ...(entry.leave !== null && { leave: entry.leave }),
    }
    return entry.view
  }

  /** Checks the counts and pools, and the entry of one member. Call it between two inputs. */
  assertInvariants(peerId: string): void {
    const { alive, suspect, failed, left } = this.#counts
    assert(alive + suspect + failed + left === this.size, 'each member is counted once')
    assert(this.active.size === alive + suspect, 'exactly the active members are probed')
    assert(this.failed.size === failed, 'exactly the failed members are retried')
    assert(this.#tombstones.size === failed + left, 'each absent member has a tombstone')
    const entry = this.get(peerId)
    if (entry === undefined) return
    const { state, suspicion, probationUntilMs, incarnation, signed } = entry
    assert((state === 'suspect') === (suspicion !== null), 'only a suspect has a suspicion')
    assert(probationUntilMs === null || state === 'failed', 'probation follows a failure')
    assert(incarnation >= signed.record.incarnation, 'no entry is older than its record')
  }

  #enter(entry: MemberEntry): void {
    this.#counts[entry.state]++
    if (isActive(entry)) {
      entry.wasMet = true
      this.active.add(entry)
    } else {
      this.active.delete(entry)
      this.#tombstones.add(entry)
    }
    if (entry.state === 'failed') this.failed.add(entry)
  }

  /** Leaves the active pool alone, where a member stays while it turns from alive to suspect. */
  #exit(entry: MemberEntry): void {
    this.#counts[entry.state]--
    this.failed.delete(entry)
    this.#tombstones.delete(entry)
  }
}
