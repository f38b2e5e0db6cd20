/**
 * Applies the commands of the agreed log at a voter. While the voter leads, it also answers the
 * requests of all nodes and removes expired claims.
 *
 * Commands are answered once they are applied. Renewals and reads need no log entry: a round of
 * heartbeats proves that this voter still led after they had arrived.
 */
import type { Refusal } from '../raft/core/types.ts'
import { ClaimTimes } from './claim-times.ts'
import type { Command, CoordinationSnapshot, StateChange } from './commands.ts'
import type { CoordinationAnswer, CoordinationRequest } from './requests.ts'
import { type Applied, CoordinationState } from './state.ts'

/** Maximum requests that wait for a quorum. */
const PENDING_MAX = 16_384
/** Maximum claims in one removal. */
const ENDED_MAX = 1_024
/** Time until a refused removal of ended claims is tried again. */
const RETRY_MS = 250
/** Id of commands by the leader itself, which need no reply. */
const noRequester = '0'.repeat(32)

/** The recipient of an answer. */
export interface Requester {
  readonly peerId: string
  readonly number: number
}

/** An agreed entry. The command is null for entries that only consensus needs. */
export interface AppliedEntry {
  readonly index: number
  readonly term: number
  readonly command: Command | null
}

export type CoordinatorEffect =
  /** Propose the command, and call `handleRefused` if consensus refuses it. */
  | { readonly kind: 'propose'; readonly command: Command }
  /** Ask consensus for a read with this number. */
  | { readonly kind: 'read'; readonly number: number }
  | { readonly kind: 'answer'; readonly to: Requester; readonly answer: CoordinationAnswer }
  /** The agreed state has changed. Every voter reports each change once. */
  | { readonly kind: 'changed'; readonly change: StateChange }

interface PendingRead {
  readonly number: number
  readonly from: Requester
  readonly request: Exclude<CoordinationRequest, { readonly kind: 'command' }>
  /** True once a quorum confirms that this voter still led after the request had arrived. */
  isConfirmed: boolean
}

interface Leader {
  readonly term: number
  readonly peerId: string
  readonly isSelf: boolean
}

export class Coordinator {
  #state: CoordinationState
  #leader: Leader | null = null
  #appliedTerm = 0
  /** Null unless this voter leads and has applied everything that earlier leaders agreed on. */
  #times: ClaimTimes | null = null
  /** The requesters that wait for the reply to a command, by the command's id. */
  readonly #commands = new Map<string, Requester[]>()
  #reads: PendingRead[] = []
  #lastRead = 0
  #pending = 0

  constructor(snapshot: CoordinationSnapshot | null) {
    this.#state = new CoordinationState(snapshot)
  }

  get state(): Pick<CoordinationState, 'leases' | 'values' | 'snapshot'> {
    return this.#state
  }

  /** Replaces the state by that of another voter. */
  restore(snapshot: CoordinationSnapshot): void {
    this.#state = new CoordinationState(snapshot)
  }

  handleRequest(nowMs: number, from: Requester, request: CoordinationRequest): CoordinatorEffect[] {
    if (this.#leader?.isSelf !== true) return [this.#notLeader(from)]
    if (this.#pending >= PENDING_MAX) return [answer(from, { kind: 'busy' })]
    this.#pending++
    if (request.kind === 'command') return this.#propose(nowMs, from, request.command)
    // Extend the claims at once, so that none is removed while the renewal is being confirmed.
    if (request.kind === 'renew') for (const id of request.claimIds) this.#times?.renew(nowMs, id)
    const number = ++this.#lastRead
    this.#reads.push({ number, from, request, isConfirmed: false })
    return [{ kind: 'read', number }]
  }

  handleRefused(nowMs: number, command: Command, reason: Refusal): CoordinatorEffect[] {
    if (command.id === noRequester) {
      if (command.kind === 'remove-claims') this.#times?.retry(nowMs, RETRY_MS, command.claimIds)
      return []
    }
    return this.#takeRequesters(command.id).map((from) =>
      reason === 'overloaded' ? answer(from, { kind: 'busy' }) : this.#notLeader(from),
    )
  }

  handleApplied(nowMs: number, entries: readonly AppliedEntry[]): CoordinatorEffect[] {
    return entries.flatMap(({ index, term, command }) => {
      this.#appliedTerm = term
      const effects = command === null ? [] : this.#apply(nowMs, index, command)
      this.#countIfReady(nowMs)
      return effects
    })
  }

  handleReadReady(number: number): CoordinatorEffect[] {
    for (const read of this.#reads) read.isConfirmed ||= read.number <= number
    return this.#answerReads()
  }

  handleReadsFailed(): CoordinatorEffect[] {
    const failed = this.#reads
    this.#reads = []
    this.#pending -= failed.length
    return failed.map(({ from }) => this.#notLeader(from))
  }

  /** @param leader null while no leader is known */
  handleLeaderChanged(nowMs: number, leader: Leader | null): CoordinatorEffect[] {
    this.#leader = leader
    this.#times = null
    this.#countIfReady(nowMs)
    if (leader?.isSelf === true) return []
    // The next leader may still commit these commands. It recognizes them when they are repeated.
    const waiting = [...this.#commands.keys()].flatMap((id) => this.#takeRequesters(id))
    return [...waiting.map((from) => this.#notLeader(from)), ...this.handleReadsFailed()]
  }

  nextDeadlineMs(): number | null {
    return this.#times?.nextDeadlineMs() ?? null
  }

  /** @param wallMs shown to operators as the time at which the next claim got the lease */
  handleTimeout(nowMs: number, wallMs: number): CoordinatorEffect[] {
    const claimIds = this.#times?.takeEnded(nowMs, ENDED_MAX) ?? []
    if (claimIds.length === 0) return []
    const removal = { kind: 'remove-claims', claimIds, cause: 'expired' } as const
    const command: Command = { id: noRequester, atWallMs: wallMs, ...removal }
    return [{ kind: 'propose', command }]
  }

  /** Proposes a command. A repeated one waits for the entry of the first. */
  #propose(nowMs: number, from: Requester, command: Command): CoordinatorEffect[] {
    if (command.kind === 'claim') this.#times?.renew(nowMs, command.claim.id)
    const requesters = this.#commands.get(command.id)
    if (requesters !== undefined) {
      requesters.push(from)
      return []
    }
    this.#commands.set(command.id, [from])
    return [{ kind: 'propose', command }]
  }

  #apply(nowMs: number, index: number, command: Command): CoordinatorEffect[] {
    const { reply, changes }: Applied = this.#state.apply(index, command)
    if (command.kind === 'remove-claims') for (const id of command.claimIds) this.#times?.remove(id)
    else if (command.kind === 'claim' && changes.length > 0) this.#times?.add(nowMs, command.claim)
    return [
      ...this.#takeRequesters(command.id).map((to) => answer(to, { kind: 'reply', reply })),
      ...(command.kind === 'remove-claims' ? this.#answerReads() : []),
      ...changes.map((change) => ({ kind: 'changed', change }) as const),
    ]
  }

  /**
   * Starts the clock for claims once this leader's first entry shows that it has applied all
   * earlier ones.
   */
  #countIfReady(nowMs: number): void {
    if (this.#times !== null || this.#leader?.isSelf !== true) return
    if (this.#appliedTerm === this.#leader.term)
      this.#times = new ClaimTimes(nowMs, this.#state.claims)
  }

  #answerReads(): CoordinatorEffect[] {
    const ready: PendingRead[] = []
    const waiting: PendingRead[] = []
    for (const read of this.#reads) {
      const list = this.#isReady(read) ? ready : waiting
      list.push(read)
    }
    this.#reads = waiting
    this.#pending -= ready.length
    return ready.map(({ from, request }) => answer(from, this.#read(request)))
  }

  /**
   * Returns whether a read can be answered. The renewal of an expired claim waits until the claim
   * is removed, because other nodes still see it.
   */
  #isReady({ isConfirmed, request }: PendingRead): boolean {
    const isEnding = (id: string): boolean => this.#times?.isEnding(id) === true
    return isConfirmed && !(request.kind === 'renew' && request.claimIds.some(isEnding))
  }

  #read(request: PendingRead['request']): CoordinationAnswer {
    switch (request.kind) {
      case 'renew':
        return {
          kind: 'renewed',
          states: request.claimIds.map((id) => this.#state.stateOf(id)),
        }
      case 'leases':
        return { kind: 'leases', leases: this.#state.leases() }
      case 'values':
        return { kind: 'values', values: this.#state.values(request.prefix) }
    }
  }

  #takeRequesters(commandId: string): readonly Requester[] {
    const requesters = this.#commands.get(commandId) ?? []
    this.#commands.delete(commandId)
    this.#pending -= requesters.length
    return requesters
  }

  #notLeader(to: Requester): CoordinatorEffect {
    const leaderPeerId = this.#leader?.isSelf === false ? this.#leader.peerId : null
    return answer(to, { kind: 'not-leader', leaderPeerId })
  }
}

function answer(to: Requester, content: CoordinationAnswer): CoordinatorEffect {
  return { kind: 'answer', to, answer: content }
}
