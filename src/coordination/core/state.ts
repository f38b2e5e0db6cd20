/**
 * The state on which the voters agree: the queue of claims for each lease, and values. Every voter
 * applies the same commands in the same order, so nothing here may depend on time, chance or an
 * option. For the same reason a released limit never changes.
 *
 * The log index of an entry serves as the fencing token of its claim and as the version of its
 * value. It always rises, even after a recovery.
 */
import type {
  Command,
  CommandReply,
  CoordinationSnapshot,
  QueuedClaim,
  RememberedChange,
  RemovalCause,
  StateChange,
} from './commands.ts'
import type { AgreedValue, ValueChange } from './types.ts'
import type { Claim, ClaimState, LeaseView } from '../leases/core/types.ts'
import { dropOldest } from '../../base/core/recent-map.ts'

/** Maximum claims for all leases together. */
export const CLAIMS_MAX = 16_384
/** Maximum claims in the queue for one lease. */
export const QUEUE_CLAIMS_MAX = 4_096
/** Maximum characters of all claims. */
export const CLAIMS_CHARACTERS_MAX = 4 << 20
/** Maximum number of agreed values. */
export const VALUES_MAX = 16_384
/** Maximum characters of one value with its key. */
export const VALUE_CHARACTERS_MAX = 256 << 10
/** Maximum characters of all values with their keys. */
export const VALUES_CHARACTERS_MAX = 4 << 20
/** Maximum removed claims, and maximum changes of values, whose repetition is recognized. */
export const REMEMBERED_MAX = 8_192

export interface Applied {
  readonly reply: CommandReply
  readonly changes: readonly StateChange[]
}

export class CoordinationState {
  readonly #claims = new Map<string, QueuedClaim>()
  /** Claims by lease, in order of arrival. The first one holds the lease. */
  readonly #queues = new Map<string, QueuedClaim[]>()
  readonly #values = new Map<string, AgreedValue>()
  /** Ids of removed claims, in order of their removal. */
  readonly #removedClaims = new Set<string>()
  readonly #changes = new Map<string, RememberedChange['reply']>()
  #claimsCharacters = 0
  #valuesCharacters = 0

  constructor(snapshot: CoordinationSnapshot | null = null) {
    if (snapshot === null) return
    for (const queued of snapshot.claims) this.#enqueue(queued)
    for (const value of snapshot.values) this.#setValue(value.key, value)
    for (const id of snapshot.removedClaimIds) this.#removedClaims.add(id)
    for (const { commandId, reply } of snapshot.changes) this.#changes.set(commandId, reply)
  }

  get claims(): Iterable<Claim> {
    return Array.from(this.#claims.values(), ({ claim }) => claim)
  }

  snapshot(): CoordinationSnapshot {
    return {
      claims: [...this.#claims.values()],
      values: [...this.#values.values()],
      removedClaimIds: [...this.#removedClaims],
      changes: Array.from(this.#changes, ([commandId, reply]) => ({ commandId, reply })),
    }
  }

  /** @param index log index of the command's entry */
  apply(index: number, command: Command): Applied {
    switch (command.kind) {
      case 'claim':
        return this.#addClaim(index, command.claim, command.atWallMs)
      case 'remove-claims':
        return {
          reply: { kind: 'removed' },
          changes: command.claimIds.flatMap((id) =>
            this.#removeClaim(id, command.cause, command.atWallMs),
          ),
        }
      case 'change':
        return this.#change(index, command.id, command.change)
    }
  }

  stateOf(claimId: string): ClaimState {
    const queued = this.#claims.get(claimId)
    if (queued === undefined) return { kind: 'gone' }
    const ahead = this.#queueOf(queued).indexOf(queued)
    return ahead === 0 ? { kind: 'held', token: queued.token } : { kind: 'waiting', ahead }
  }

  /** Returns all leases, sorted by name. */
  leases(): LeaseView[] {
    const views = Array.from(this.#queues.values(), (queue): LeaseView => {
      const [{ claim, token, heldSinceWallMs }, ...waiting] = queue as [QueuedClaim]
      return {
        name: claim.lease,
        token,
        holder: claim.holder,
        ttlMs: claim.ttlMs,
        sinceWallMs: heldSinceWallMs,
        waiting: waiting.map((queued: QueuedClaim) => queued.claim.holder),
      }
    })
    return views.sort((one, other) => compareTexts(one.name, other.name))
  }

  /** Returns the values whose keys start with `prefix`, sorted by key. */
  values(prefix: string): AgreedValue[] {
    return [...this.#values.values()]
      .filter(({ key }) => key.startsWith(prefix))
      .sort((one, other) => compareTexts(one.key, other.key))
  }

  #addClaim(index: number, claim: Claim, atWallMs: number): Applied {
    const isKnown = this.#claims.has(claim.id) || this.#removedClaims.has(claim.id)
    const obstacle = isKnown ? null : this.#obstacleTo(claim)
    if (obstacle !== null) return full(obstacle)
    if (isKnown) return { reply: { kind: 'claim', state: this.stateOf(claim.id) }, changes: [] }
    const isFree = !this.#queues.has(claim.lease)
    this.#enqueue({ claim, token: index, heldSinceWallMs: isFree ? atWallMs : 0 })
    return {
      reply: { kind: 'claim', state: this.stateOf(claim.id) },
      changes: [
        isFree ? { kind: 'lease-held', claim, token: index } : { kind: 'claim-waits', claim },
      ],
    }
  }

  #obstacleTo(claim: Claim): string | null {
    if (this.#claims.size >= CLAIMS_MAX) return `there are ${CLAIMS_MAX} claims already`
    if ((this.#queues.get(claim.lease)?.length ?? 0) >= QUEUE_CLAIMS_MAX)
      return `${QUEUE_CLAIMS_MAX} claims are queued for the lease ${claim.lease} already`
    return this.#claimsCharacters + charactersOf(claim) > CLAIMS_CHARACTERS_MAX
      ? 'the texts of all claims would be too long'
      : null
  }

  #enqueue(queued: QueuedClaim): void {
    const { claim } = queued
    this.#claims.set(claim.id, queued)
    this.#claimsCharacters += charactersOf(claim)
    const queue = this.#queues.get(claim.lease)
    if (queue === undefined) this.#queues.set(claim.lease, [queued])
    else queue.push(queued)
  }

  #queueOf({ claim }: QueuedClaim): QueuedClaim[] {
    return this.#queues.get(claim.lease) ?? []
  }

  #removeClaim(id: string, cause: RemovalCause, atWallMs: number): StateChange[] {
    const queued = this.#claims.get(id)
    // Remember an unknown claim too: its own command may still be under way.
    remember(this.#removedClaims, id)
    if (queued === undefined) return []
    const { claim } = queued
    const queue = this.#queueOf(queued)
    const at = queue.indexOf(queued)
    queue.splice(at, 1)
    this.#claims.delete(id)
    this.#claimsCharacters -= charactersOf(claim)
    const removed: StateChange = { kind: 'claim-removed', claim, cause, wasHeld: at === 0 }
    const next = queue[0]
    if (next === undefined) this.#queues.delete(claim.lease)
    if (next === undefined || at > 0) return [removed]
    const held = { ...next, heldSinceWallMs: atWallMs }
    queue[0] = held
    this.#claims.set(next.claim.id, held)
    return [removed, { kind: 'lease-held', claim: next.claim, token: next.token }]
  }

  #change(index: number, commandId: string, change: ValueChange): Applied {
    const earlier = this.#changes.get(commandId)
    if (earlier !== undefined) return { reply: earlier, changes: [] }
    const { key, value, ifVersion } = change
    const version = this.#values.get(key)?.version ?? 0
    if (ifVersion !== null && ifVersion !== version)
      return { reply: this.#answer(commandId, { kind: 'conflict', version }), changes: [] }
    const obstacle = value === null ? null : this.#obstacleToValue(key, value)
    if (obstacle !== null) return full(obstacle)
    const isChanged = value !== null || version > 0
    this.#setValue(key, value === null ? null : { key, value, version: index })
    return {
      reply: this.#answer(commandId, { kind: 'changed', version: index }),
      changes: isChanged ? [{ kind: 'value-changed', key, version: index }] : [],
    }
  }

  #obstacleToValue(key: string, value: string): string | null {
    const characters = key.length + value.length
    if (characters > VALUE_CHARACTERS_MAX)
      return `the value has ${characters} characters with its key; at most ${VALUE_CHARACTERS_MAX} fit`
    const earlier = this.#values.get(key)
    if (earlier === undefined && this.#values.size >= VALUES_MAX)
      return `there are ${VALUES_MAX} values already`
    const freed = earlier === undefined ? 0 : key.length + earlier.value.length
    return this.#valuesCharacters + characters - freed > VALUES_CHARACTERS_MAX
      ? `all values together would have more than ${VALUES_CHARACTERS_MAX} characters`
      : null
  }

  #setValue(key: string, value: AgreedValue | null): void {
    const earlier = this.#values.get(key)
    if (earlier !== undefined) this.#valuesCharacters -= key.length + earlier.value.length
    if (value === null) this.#values.delete(key)
    else {
      this.#values.set(key, value)
      this.#valuesCharacters += key.length + value.value.length
    }
  }

  /** Remembers the reply, so that a repeated command gets the same one. */
  #answer(commandId: string, reply: RememberedChange['reply']): CommandReply {
    this.#changes.set(commandId, reply)
    dropOldest(this.#changes, REMEMBERED_MAX)
    return reply
  }
}

function full(reason: string): Applied {
  return { reply: { kind: 'full', reason }, changes: [] }
}

function remember(ids: Set<string>, id: string): void {
  ids.add(id)
  dropOldest(ids, REMEMBERED_MAX)
}

function charactersOf({ lease, holder }: Claim): number {
  return lease.length + holder.peerId.length + holder.name.length + holder.purpose.length
}

/** Compares texts by UTF-16 units, so that every voter sorts alike in any locale. */
export function compareTexts(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0
}
