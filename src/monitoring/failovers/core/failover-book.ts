/**
 * Collects what one node sees of a failover into one account.
 *
 * The signs come in any order: a new leader or primary is often seen before the death of the old
 * one. So each sign opens a draft. The draft becomes an account if its node fails or its writes
 * were taken over, and is dropped otherwise. An account closes when nothing more is going to move.
 */
import type { LeaseView } from '../../../coordination/leases/core/types.ts'
import { ReadShares } from './read-shares.ts'
import type { Account, FailoverPart, WritesFinding } from './types.ts'

/** Patroni's lease lasts for 30 s. */
export const WAIT_MS_MAX = 60_000
/** A draft waits this long for the failure of its node. */
export const DRAFT_MS = 10_000
/** Sessions and reads move with their next statement, which gets this time after the last move. */
export const SETTLE_MS = 2_000
const LOOK_MS = 500

export type FailoverEffect =
  | { readonly kind: 'report'; readonly account: Account }
  /** Ends with `handleLeases`. */
  | { readonly kind: 'read-leases' }
  /** Ends with `handleFinding`, if there is one yet. */
  | { readonly kind: 'judge-writes'; readonly database: string; readonly from: string }

/** The writes of a database or the leadership, with the PeerId of its holder; null if vacant. */
export interface Post {
  readonly kind: 'writes' | 'leadership'
  readonly name: string | null
  readonly holder: string | null
}

interface Item extends Pick<FailoverPart, 'kind' | 'name' | 'count' | 'ratio'> {
  readonly to: Set<string>
  movedMs: number | null
  why: string | null
  /** The fencing token of a lease. */
  readonly token?: number
  /** The writes were lost without a plan. */
  isTaken?: boolean
}

interface Draft {
  readonly items: Map<string, Item>
  /** The opening of the draft, or the failure of its node. */
  openedMs: number
  /** The last move of writes or of the leadership. */
  changedMs: number
  signMs: number
  state: 'up' | 'suspect' | 'failed'
  hasLeases: boolean
}

const RETURNED = 'the node has returned'
const UNFINISHED: Readonly<Record<Item['kind'], string>> = {
  writes: 'no copy has taken them yet',
  leadership: 'no other leader is elected yet',
  lease: 'it has not been seen to expire',
  sessions: 'ended with the connection',
  reads: 'no other copy has answered one since',
}

export class FailoverBook {
  readonly #drafts = new Map<string, Draft>()
  readonly #reads = new ReadShares()
  /** The last holder of each post, and whether an account has reported its vacancy. */
  #posts = new Map<string, Post & { holder: string; vacantMs: number; isReported?: true }>()
  #lookMs = -Infinity

  nextDeadlineMs(): number | null {
    return this.#drafts.size === 0 ? null : this.#lookMs
  }

  /** @param signMs the start of the probe that has led to this state */
  handleTrouble(nowMs: number, peerId: string, state: 'suspect' | 'failed', signMs: number): void {
    const draft = this.#draftOf(nowMs, peerId)
    draft.signMs = Math.min(draft.signMs, signMs)
    if (draft.state === 'failed') return
    if (draft.state === 'up')
      for (const share of this.#reads.of(nowMs, peerId)) itemOf(draft, { kind: 'reads', ...share })
    draft.state = state
    this.#lookMs = nowMs
    if (state === 'suspect') return
    draft.openedMs = nowMs
    for (const post of this.#posts.values())
      if (post.holder === peerId && !post.isReported)
        itemOf(draft, { kind: post.kind, name: post.name }).isTaken = true
  }

  /** A member has refuted a suspicion, has joined or has left. */
  handleWell(peerId: string): void {
    const draft = this.#drafts.get(peerId)
    if (draft?.state !== 'suspect') return
    draft.state = 'up'
    draft.hasLeases = false
    for (const [key, { kind, movedMs }] of draft.items)
      if (kind === 'reads' || movedMs === null) draft.items.delete(key)
    if (draft.items.size === 0) this.#drafts.delete(peerId)
  }

  /** Takes all posts that exist now. */
  handlePosts(nowMs: number, posts: readonly Post[]): void {
    const before = this.#posts
    this.#posts = new Map()
    for (const { kind, name, holder } of posts) {
      const key = keyOf({ kind, name })
      const last = before.get(key)
      if (holder !== null) this.#posts.set(key, { kind, name, holder, vacantMs: Infinity })
      else if (last) this.#posts.set(key, { ...last, vacantMs: Math.min(last.vacantMs, nowMs) })
      if (holder === null || last === undefined) continue
      if (holder === last.holder) {
        const item = this.#drafts.get(holder)?.items.get(key)
        if (item?.movedMs === null && last.vacantMs < Infinity) item.why = RETURNED
        continue
      }
      const draft = this.#draftOf(nowMs, last.holder)
      draft.signMs = Math.min(draft.signMs, last.vacantMs)
      draft.changedMs = this.#lookMs = nowMs
      move(itemOf(draft, { kind, name }), nowMs, holder)
    }
  }

  handleFinding(database: string, from: string, finding: WritesFinding): void {
    const key = keyOf({ kind: 'writes', name: database })
    const draft = this.#drafts.get(from)
    const item = draft?.items.get(key)
    if (draft === undefined || item === undefined) return
    if (finding.kind === 'taken') item.isTaken = true
    else if (finding.kind === 'stuck') item.why ??= item.movedMs === null ? finding.why : null
    else if (draft.state !== 'failed' || item.isTaken !== true) draft.items.delete(key)
  }

  handleLeases(nowMs: number, leases: readonly LeaseView[]): void {
    const byName = new Map<string | null, LeaseView>(leases.map((lease) => [lease.name, lease]))
    for (const [peerId, draft] of this.#drafts) {
      if (draft.state === 'up') continue
      for (const { name, token, holder, ttlMs } of draft.hasLeases ? [] : leases)
        if (holder.peerId === peerId)
          itemOf(draft, { kind: 'lease', name, token }).why =
            ttlMs < WAIT_MS_MAX ? null : `it stays locked for up to ${Math.ceil(ttlMs / 1000)} s`
      draft.hasLeases = true
      for (const item of draft.items.values()) {
        const lease = byName.get(item.name)
        if (item.kind !== 'lease' || item.movedMs !== null || lease?.token === item.token) continue
        if (lease === undefined) item.why = 'it is free'
        else if (lease.holder.peerId === peerId) item.why = RETURNED
        else move(item, nowMs, lease.holder.peerId)
      }
    }
  }

  /** A session has lost its server at a node. It continues at `to`, or has ended. */
  handleSession(nowMs: number, database: string, from: string, to: string | null): void {
    const draft = this.#draftOf(nowMs, from)
    const item = itemOf(draft, { kind: 'sessions', name: database }, to === null ? 'ended' : '')
    Object.assign(item, { count: (item.count ?? 0) + 1 })
    if (to !== null) move(item, nowMs, to)
  }

  /** A node has answered reads of this node's clients. */
  handleReads(nowMs: number, database: string, by: string, count: number): void {
    this.#reads.add(nowMs, database, by, count)
    for (const [peerId, { items }] of this.#drafts) {
      const item = items.get(keyOf({ kind: 'reads', name: database }))
      if (item !== undefined && by !== peerId) move(item, item.movedMs ?? nowMs, by)
    }
  }

  handleTimeout(nowMs: number): FailoverEffect[] {
    this.#lookMs = nowMs + LOOK_MS
    const effects: FailoverEffect[] = []
    let wantsLeases = false
    for (const [from, draft] of this.#drafts) {
      const items = [...draft.items.values()]
      if (isOver(nowMs, draft)) {
        effects.push(...this.#close(from, draft))
        continue
      }
      const hasOpenLease = items.some((item) => item.kind === 'lease' && isOpen(item))
      wantsLeases ||= draft.state !== 'up' && (!draft.hasLeases || hasOpenLease)
      for (const { kind, name, why } of items)
        if (kind === 'writes' && name !== null && why === null)
          effects.push({ kind: 'judge-writes', database: name, from })
    }
    return wantsLeases ? [...effects, { kind: 'read-leases' }] : effects
  }

  #draftOf(nowMs: number, peerId: string): Draft {
    const times = { openedMs: nowMs, changedMs: nowMs, signMs: Infinity }
    const blank: Draft = { ...times, items: new Map(), state: 'up', hasLeases: false }
    const draft = this.#drafts.get(peerId) ?? blank
    this.#drafts.set(peerId, draft)
    return draft
  }

  #close(peerId: string, draft: Draft): FailoverEffect[] {
    this.#drafts.delete(peerId)
    const hasFailed = draft.state === 'failed'
    // A node that lives keeps whatever has not moved.
    const items = [...draft.items.values()].filter(
      (item) => hasFailed || item.kind === 'sessions' || item.movedMs !== null,
    )
    if (hasFailed ? items.length === 0 : !items.some(({ isTaken }) => isTaken)) return []
    for (const post of this.#posts.values())
      if (hasFailed && post.holder === peerId && post.vacantMs < Infinity) post.isReported = true
    const parts = items.map(({ to, movedMs, why, token: _token, isTaken: _isTaken, ...part }) => ({
      ...part,
      to: [...to],
      afterMs: movedMs !== null && movedMs >= draft.signMs ? movedMs - draft.signMs : null,
      why: movedMs === null ? (why ?? UNFINISHED[part.kind]) : null,
    }))
    const why = 'coordination has not said which it held'
    if (hasFailed && !draft.hasLeases)
      parts.push({ kind: 'lease', name: null, to: [], afterMs: null, why })
    return [{ kind: 'report', account: { peerId, hasFailed, parts } }]
  }
}

function isOver(nowMs: number, { state, items, openedMs, changedMs, hasLeases }: Draft): boolean {
  if (nowMs >= openedMs + WAIT_MS_MAX) return true
  const quietMs = nowMs - Math.max(openedMs, changedMs)
  if (state !== 'failed') return state === 'up' && quietMs >= DRAFT_MS
  return quietMs >= (hasLeases ? SETTLE_MS : DRAFT_MS) && ![...items.values()].some(isOpen)
}

function isOpen({ kind, movedMs, why }: Item): boolean {
  return kind !== 'reads' && kind !== 'sessions' && movedMs === null && why === null
}

function keyOf({ kind, name }: Pick<Item, 'kind' | 'name'>, outcome = ''): string {
  return `${kind}${outcome} ${name ?? ''}`
}

function itemOf(draft: Draft, held: Omit<Item, 'to' | 'movedMs' | 'why'>, outcome = ''): Item {
  const key = keyOf(held, outcome)
  const item = draft.items.get(key) ?? { ...held, to: new Set<string>(), movedMs: null, why: null }
  draft.items.set(key, item)
  return item
}

function move(item: Item, nowMs: number, to: string): void {
  item.to.add(to)
  item.movedMs = nowMs
  item.why = null
}
