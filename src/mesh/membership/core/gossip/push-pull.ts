/**
 * Push-pull repair: two nodes make their tables agree, which repairs what gossip and piggyback have
 * missed (memberlist). memberlist sends both tables whole each time; here equal tables cost 22
 * bytes, and others send their difference (extension; table-digest.ts). One node asks, the other
 * answers and keeps nothing in between:
 *
 *   compare (digest of the whole table)         → nothing, or the prints of all buckets
 *   delta (prints of my rows where they differ) → the rows you lack, the prints of those I lack
 *   push (those rows)                           → nothing
 *
 * A node that knows no living member asks for the whole table at once. Both sides apply the rows of
 * a message before they make the next one. Rows beyond a message's bounds wait for the next
 * exchange.
 *
 * Some differences stay: a table is full, a peer is denied here. Rows that changed nothing are
 * remembered for FRUITLESS_MS and listed among the known ones, so that exchanges don't repeat them.
 *
 * Measured with 1,000 members and records of 270 bytes: 22 bytes for equal tables, 0.6 to 0.9 KB
 * for one difference, 164 KB for an empty asker; both tables whole would be 566 KB.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { hashPeerId } from '../detection/observers.ts'
import { holdsCopy, type MemberEntry } from '../members/member-table.ts'
import {
  BucketDigests,
  bucketCountFor,
  bucketOf,
  bucketShift,
  type Digest,
  isBucketCount,
  isSameDigest,
  rowPrint,
  STATE_CLASSES,
  type StateClass,
  TableDigest,
} from '../members/table-digest.ts'
import type { SharedState } from '../shared-state.ts'
import type { SyncEntry } from '../types.ts'
import {
  SYNC_ROWS_BYTES_MAX,
  SYNC_ROWS_MAX,
  SYNC_PRINTS_MAX,
  type SyncAnswer,
  syncEntryBytes,
  type SyncRequest,
} from './sync-messages.ts'

/**
 * After its table has ignored a member's row, a node does not ask for that row for this long. The
 * peer's table still differs in that row, so every exchange would otherwise fetch it again.
 */
export const FRUITLESS_MS = 300_000
/** The node remembers at most this many member rows that its table did not accept. */
export const FRUITLESS_MAX = 1024

/** Time between two exchanges of one node, in meshes of up to SYNC_SCALE_FROM members. */
export const SYNC_INTERVAL_MS = 5_000
export const SYNC_SCALE_FROM = 32
/** Least time between two exchanges of a node whose table has not changed for that long. */
export const SYNC_CALM_MS = 30_000

/**
 * The interval between exchanges. It grows by SYNC_INTERVAL_MS with each doubling above
 * SYNC_SCALE_FROM members (memberlist's `pushPullScale`): 30 s at 1,000 members, 45 s at 5,000. In
 * a large mesh a node is connected to few others, so an exchange may cost a dial.
 */
export function syncIntervalMs(members: number): number {
  return (
    SYNC_INTERVAL_MS *
    (members <= SYNC_SCALE_FROM ? 1 : 1 + Math.ceil(Math.log2(members / SYNC_SCALE_FROM)))
  )
}

/**
 * The pause before the next exchange: twice the last one, up to the interval. Extension: many nodes
 * that join at once thus find one another within seconds.
 */
export function nextSyncMs(lastMs: number, members: number): number {
  return Math.min(2 * lastMs, syncIntervalMs(members))
}

/** A row of the table, or this node itself. */
type Row = Pick<
  MemberEntry,
  | 'peerId'
  | 'hash'
  | 'incarnation'
  | 'state'
  | 'stateSinceMs'
  | 'probationUntilMs'
  | 'silent'
  | 'signed'
  | 'leave'
>

interface Fruitless {
  readonly hash: number
  readonly incarnation: number
  readonly state: StateClass
  readonly untilMs: number
}

type Buckets = Pick<Extract<SyncRequest, { kind: 'delta' }>, 'bucketCount' | 'buckets'>

interface Offer {
  readonly entries: readonly SyncEntry[]
  readonly isPartial: boolean
}

export class PushPull {
  readonly #shared: SharedState
  readonly #selfHash: number
  readonly #fruitless = new RecentMap<string, Fruitless>(FRUITLESS_MAX)
  #digest: Digest = { count: 0, first: 0, second: 0 }
  #digestVersion = -1
  #lastTurn = { version: -1, changedMs: -Infinity, takenMs: -Infinity }

  constructor(shared: SharedState) {
    this.#shared = shared
    this.#selfHash = hashPeerId(shared.selfId)
  }

  /** Digest of the rows that syncs offer, this node's included. O(N) after a change, else O(1). */
  get digest(): Digest {
    const { version } = this.#shared
    if (this.#digestVersion !== version) {
      const sum = new TableDigest()
      for (const row of this.#rows())
        if (!row.silent) sum.add(row.hash, row.incarnation, classOf(row))
      this.#digest = sum.digest
      this.#digestVersion = version
    }
    return this.#digest
  }

  /**
   * Returns whether this node uses its turn for a periodic exchange. Extension: in a calm mesh it
   * skips most. A member that has missed a change is still found soon, because the members that
   * know of it use every turn.
   */
  takeTurn(nowMs: number): boolean {
    const { version } = this.#shared
    const last = this.#lastTurn
    const changedMs = version === last.version ? last.changedMs : nowMs
    const isTaken = nowMs - changedMs < SYNC_CALM_MS || nowMs - last.takenMs >= SYNC_CALM_MS
    this.#lastTurn = { version, changedMs, takenMs: isTaken ? nowMs : last.takenMs }
    return isTaken
  }

  /** The first request of an exchange. `salt`: 32 random bits, new for each exchange. */
  request(nowMs: number, salt: number): SyncRequest {
    return this.#shared.table.active.size > 0
      ? { kind: 'compare', salt, digest: this.digest }
      : { kind: 'whole', salt, entries: this.#offer(nowMs, salt, null).entries }
  }

  /** Answers a request whose entries the machine has applied. */
  answer(nowMs: number, from: string, request: SyncRequest): SyncAnswer {
    switch (request.kind) {
      case 'compare': {
        if (isSameDigest(request.digest, this.digest)) return { kind: 'nothing' }
        const members = Math.max(request.digest.count, this.digest.count)
        return { kind: 'buckets', prints: this.#prints(bucketCountFor(members), request.salt) }
      }
      case 'whole':
        return { kind: 'entries', wanted: [], ...this.#offer(nowMs, request.salt, from) }
      case 'delta':
        return this.#delta(nowMs, from, request)
      case 'push':
        return { kind: 'nothing' }
    }
  }

  /** The request after an answer whose entries the machine has applied; null ends the exchange. */
  next(nowMs: number, request: SyncRequest, answer: SyncAnswer): SyncRequest | null {
    if (request.kind === 'compare' && answer.kind === 'buckets')
      return this.#compareBuckets(nowMs, request.salt, answer.prints)
    if (request.kind !== 'delta' || answer.kind !== 'entries' || answer.wanted.length === 0)
      return null
    const wanted = new Set(answer.wanted)
    const isIn = bucketFilter(request)
    const { entries } = this.#offer(
      nowMs,
      request.salt,
      null,
      (row) => isIn(row.hash) && wanted.has(printOf(row, request.salt)),
    )
    return entries.length === 0 ? null : { kind: 'push', entries }
  }

  /** Remembers the applied entries that did not change the table. */
  noteApplied(nowMs: number, entries: readonly SyncEntry[]): void {
    for (const [key, { untilMs }] of this.#fruitless) {
      if (untilMs > nowMs) break
      this.#fruitless.delete(key)
    }
    for (const { signed, leave, state: heard } of entries) {
      const { peerId } = signed.record
      // This node always wants to hear claims about itself.
      if (peerId === this.#shared.selfId) continue
      const incarnation = Math.max(signed.record.incarnation, leave?.incarnation ?? 0)
      const state = classOf({ state: heard, probationUntilMs: null, signed, leave })
      const held = this.#shared.table.get(peerId)
      if (held?.incarnation === incarnation && classOf(held) === state) continue
      const hash = hashPeerId(peerId)
      const untilMs = nowMs + FRUITLESS_MS
      this.#fruitless.set(`${hash} ${incarnation} ${state}`, { hash, incarnation, state, untilMs })
    }
  }

  #prints(bucketCount: number, salt: number): Uint16Array {
    const buckets = new BucketDigests(bucketCount)
    for (const row of this.#rows())
      if (!row.silent) buckets.add(row.hash, row.incarnation, classOf(row))
    return buckets.prints(salt)
  }

  #compareBuckets(nowMs: number, salt: number, theirs: Uint16Array): SyncRequest | null {
    const bucketCount = theirs.length
    if (!isBucketCount(bucketCount)) return null
    const shift = bucketShift(bucketCount)
    const ours = this.#prints(bucketCount, salt)
    const counts = new Int32Array(bucketCount)
    for (const row of this.#rows()) {
      const bucket = bucketOf(row.hash, shift)
      counts[bucket] = (counts[bucket] as number) + 1
    }
    const buckets: number[] = []
    let prints = this.#fruitless.size
    // Start at a random bucket, so that several exchanges cover what one message cannot.
    for (let step = 0; step < bucketCount; step++) {
      const bucket = (salt + step) & (bucketCount - 1)
      if (ours[bucket] === theirs[bucket]) continue
      prints += counts[bucket] as number
      if (prints > SYNC_PRINTS_MAX) break
      buckets.push(bucket)
    }
    if (buckets.length === 0) return null
    const isIn = bucketFilter({ bucketCount, buckets })
    const known: number[] = []
    for (const row of this.#rows()) if (isIn(row.hash)) known.push(printOf(row, salt))
    for (const { hash, incarnation, state, untilMs } of this.#fruitless.values())
      if (untilMs > nowMs && isIn(hash)) known.push(rowPrint(hash, incarnation, state, salt))
    return { kind: 'delta', salt, bucketCount, buckets, known }
  }

  #delta(
    nowMs: number,
    from: string,
    { salt, known: named, ...within }: Extract<SyncRequest, { kind: 'delta' }>,
  ): SyncAnswer {
    if (!isBucketCount(within.bucketCount)) return { kind: 'nothing' }
    const known = new Set(named)
    const wanted = new Set(named)
    const isIn = bucketFilter(within)
    const { entries, isPartial } = this.#offer(
      nowMs,
      salt,
      from,
      (row) => isIn(row.hash) && !known.has(printOf(row, salt)),
    )
    for (const row of this.#rows()) if (isIn(row.hash)) wanted.delete(printOf(row, salt))
    for (const { hash, incarnation, state, untilMs } of this.#fruitless.values())
      if (untilMs > nowMs && wanted.size > 0)
        wanted.delete(rowPrint(hash, incarnation, state, salt))
    return entries.length === 0 && wanted.size === 0
      ? { kind: 'nothing' }
      : { kind: 'entries', entries, wanted: [...wanted], isPartial }
  }

  /**
   * Returns rows up to the bounds of a message: first this node's own and the recipient's, then the
   * others from a random one on. The recipient must receive its own row, even if that is a silent
   * tombstone, to be able to refute it.
   */
  #offer(
    nowMs: number,
    salt: number,
    recipient: string | null,
    isAsked: (row: Row) => boolean = () => true,
  ): Offer {
    const first: Row[] = []
    const others: Row[] = []
    for (const row of this.#rows()) {
      if (!isAsked(row)) continue
      if (row.peerId === this.#shared.selfId || row.peerId === recipient) first.push(row)
      else if (!row.silent) others.push(row)
    }
    const start = others.length === 0 ? 0 : salt % others.length
    const entries: SyncEntry[] = []
    let bytes = 0
    for (const row of [...first, ...others.slice(start), ...others.slice(0, start)]) {
      const entry = entryOf(nowMs, row)
      bytes += syncEntryBytes(entry)
      if (bytes > SYNC_ROWS_BYTES_MAX || entries.length === SYNC_ROWS_MAX)
        return { entries, isPartial: true }
      entries.push(entry)
    }
    return { entries, isPartial: false }
  }

  #rows(): Row[] {
    const { self, ownLeave, selfId, table } = this.#shared
    const own: Row = {
      peerId: selfId,
      hash: this.#selfHash,
      incarnation: self.record.incarnation,
      state: ownLeave === null ? 'alive' : 'left',
      stateSinceMs: Infinity,
      probationUntilMs: null,
      silent: false,
      signed: self,
      leave: ownLeave,
    }
    return [own, ...table.entries()]
  }
}

/** A member on probation counts as living: others have no reason to keep it out. */
function classOf({
  state,
  probationUntilMs,
  signed,
  leave,
}: Pick<MemberEntry, 'state' | 'probationUntilMs' | 'signed' | 'leave'>): StateClass {
  if (leave !== null && holdsCopy(signed.record)) return STATE_CLASSES.stopped
  return probationUntilMs === null && (state === 'failed' || state === 'left')
    ? STATE_CLASSES[state]
    : STATE_CLASSES.living
}

function printOf(row: Row, salt: number): number {
  return rowPrint(row.hash, row.incarnation, classOf(row), salt)
}

function entryOf(nowMs: number, row: Row): SyncEntry {
  const { signed, state, leave, probationUntilMs, stateSinceMs } = row
  if (probationUntilMs !== null) return { signed, state: 'alive', leave }
  if (state === 'alive' || state === 'suspect') return { signed, state, leave }
  return { signed, state, leave, ageMs: Math.max(0, Math.round(nowMs - stateSinceMs)) }
}

/** Whether a member of this hash is in one of the buckets. */
function bucketFilter({ bucketCount, buckets }: Buckets): (hash: number) => boolean {
  const shift = bucketShift(bucketCount)
  const chosen = new Uint8Array(bucketCount)
  for (const bucket of buckets) chosen[bucket] = 1
  return (hash) => chosen[bucketOf(hash, shift)] === 1
}
