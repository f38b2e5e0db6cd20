/**
 * Sends requests to the leader of the coordination group, and follows changes of the leader. Every
 * request can be repeated safely, because each command has an id.
 */
import { randomBytes, randomInt } from 'node:crypto'
import type { Command, CommandReply } from '../core/commands.ts'
import type { CoordinationAnswer, CoordinationRequest } from '../core/requests.ts'
import { hasTimedOut } from '../../base/core/time-limit.ts'
import { MeshError } from '../../base/errors.ts'
import { type Clock, pause, waitAtMost } from '../../base/time/clock.ts'
import type {
  AgreedValue,
  Claim,
  ClaimState,
  Coordination,
  CoordinationListener,
  LeaseView,
  ValueChange,
} from '../coordination.ts'
import type { Listeners } from '../../base/listeners.ts'

/** Maximum time for an answer, elections included. `rdb` gives up after 10 s. */
const ANSWER_MS_MAX = 8_000
/** Time after which a request is sent again. */
const ATTEMPT_MS = 1_000
/** Pause before the next voter is asked while none knows a leader. */
const PAUSE_MS = 25
const REQUESTS_MAX = 10_000

export interface GroupClientDeps {
  readonly clock: Clock
  readonly listeners: Listeners<CoordinationListener>
  readonly leader: () => string | null
  readonly voters: () => readonly string[]
  /**
   * Sends a request to a voter, possibly this node's own. Returns false if it cannot be reached.
   */
  readonly send: (peerId: string, number: number, request: CoordinationRequest) => boolean
}

type CommandBody = {
  [Kind in Command['kind']]: Omit<Extract<Command, { kind: Kind }>, 'id' | 'atWallMs'>
}[Command['kind']]

interface Waiting {
  readonly peerId: string
  /** Ends the attempt. Null means that the request must be sent again. */
  readonly settle: (answer: CoordinationAnswer | null) => void
}

export class GroupClient implements Coordination {
  readonly #deps: GroupClientDeps
  readonly #waiting = new Map<number, Waiting>()
  /**
   * Random start, so that answers to an earlier run of this process match no request of this one.
   */
  #lastNumber = randomInt(2 ** 32 - 1)
  #voterAt = 0

  constructor(deps: GroupClientDeps) {
    this.#deps = deps
  }

  observe(listener: CoordinationListener): () => void {
    return this.#deps.listeners.add(listener)
  }

  async claim(claim: Claim, signal: AbortSignal): Promise<ClaimState> {
    const reply = await this.#command({ kind: 'claim', claim }, signal)
    return reply.kind === 'claim' ? reply.state : wrongAnswer(reply.kind)
  }

  async renew(claimIds: readonly string[], signal: AbortSignal): Promise<readonly ClaimState[]> {
    const answer = await this.#ask({ kind: 'renew', claimIds }, signal)
    return answer.kind === 'renewed' ? answer.states : wrongAnswer(answer.kind)
  }

  async release(claimId: string, signal: AbortSignal): Promise<void> {
    await this.#command({ kind: 'remove-claims', claimIds: [claimId], cause: 'released' }, signal)
  }

  async leases(signal: AbortSignal): Promise<readonly LeaseView[]> {
    const answer = await this.#ask({ kind: 'leases' }, signal)
    return answer.kind === 'leases' ? answer.leases : wrongAnswer(answer.kind)
  }

  async values(prefix: string, signal: AbortSignal): Promise<readonly AgreedValue[]> {
    const answer = await this.#ask({ kind: 'values', prefix }, signal)
    return answer.kind === 'values' ? answer.values : wrongAnswer(answer.kind)
  }

  async change(change: ValueChange, signal: AbortSignal): Promise<number> {
    const reply = await this.#command({ kind: 'change', change }, signal)
    if (reply.kind === 'changed') return reply.version
    if (reply.kind !== 'conflict') return wrongAnswer(reply.kind)
    throw new MeshError(
      'ERR_VALUE_CHANGED',
      reply.version === 0
        ? `${change.key} has no value any more`
        : `${change.key} has changed: it is at version ${reply.version}`,
      { details: { key: change.key, version: reply.version } },
    )
  }

  /** Resends the requests that were in flight to this peer, now to the current leader. */
  handleBroken(peerId: string): void {
    for (const { peerId: asked, settle } of this.#waiting.values())
      if (asked === peerId) settle(null)
  }

  /** Sends requests to the new leader at once, without waiting for their next attempt. */
  handleLeaderChanged(leader: string): void {
    for (const { peerId, settle } of this.#waiting.values()) if (peerId !== leader) settle(null)
  }

  handleAnswer(number: number, answer: CoordinationAnswer): void {
    this.#waiting.get(number)?.settle(answer)
  }

  async #command(body: CommandBody, signal: AbortSignal): Promise<CommandReply> {
    const { clock } = this.#deps
    const id = randomBytes(16).toString('hex')
    const command: Command = { ...body, id, atWallMs: clock.wallMs() }
    const answer = await this.#ask({ kind: 'command', command }, signal)
    if (answer.kind !== 'reply') return wrongAnswer(answer.kind)
    if (answer.reply.kind !== 'full') return answer.reply
    throw new MeshError('ERR_OVERLOADED', `the coordination group is full: ${answer.reply.reason}`)
  }

  /**
   * @throws MeshError ERR_NO_COORDINATION, also when the signal is a timeout; ERR_OVERLOADED; the
   * reason of another signal
   */
  async #ask(request: CoordinationRequest, signal: AbortSignal): Promise<CoordinationAnswer> {
    const { clock } = this.#deps
    if (this.#waiting.size >= REQUESTS_MAX)
      throw new MeshError('ERR_OVERLOADED', `${REQUESTS_MAX} requests wait for the leader already`)
    const startMs = clock.nowMs()
    const untilMs = startMs + ANSWER_MS_MAX
    let hint: string | null = null
    for (;;) {
      const leftMs = untilMs - clock.nowMs()
      if (leftMs <= 0 || hasTimedOut(signal))
        throw unanswered(this.#deps.voters().length, clock.nowMs() - startMs)
      signal.throwIfAborted()
      const peerId: string | null = hint ?? this.#deps.leader() ?? this.#nextVoter()
      hint = null
      const answer = await this.#attempt(peerId, request, Math.min(ATTEMPT_MS, leftMs), signal)
      if (answer !== null && answer.kind !== 'not-leader' && answer.kind !== 'busy') return answer
      if (answer?.kind === 'not-leader' && answer.leaderPeerId !== null)
        hint = answer.leaderPeerId === peerId ? null : answer.leaderPeerId
      if (hint === null) await pause(clock, PAUSE_MS, signal)
    }
  }

  #nextVoter(): string | null {
    const voters = this.#deps.voters()
    return voters[this.#voterAt++ % Math.max(1, voters.length)] ?? null
  }

  /** Resolves to null when another attempt is needed. */
  async #attempt(
    peerId: string | null,
    request: CoordinationRequest,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<CoordinationAnswer | null> {
    if (peerId === null) return null
    const number = this.#nextNumber()
    const { promise, resolve } = Promise.withResolvers<CoordinationAnswer | null>()
    this.#waiting.set(number, { peerId, settle: resolve })
    try {
      if (!this.#deps.send(peerId, number, request)) return null
      return (await waitAtMost(this.#deps.clock, timeoutMs, promise, signal)) ?? null
    } finally {
      this.#waiting.delete(number)
    }
  }

  #nextNumber(): number {
    this.#lastNumber = (this.#lastNumber % 0xffff_ffff) + 1
    return this.#lastNumber
  }
}

function unanswered(voters: number, afterMs: number): MeshError {
  return new MeshError(
    'ERR_NO_COORDINATION',
    `no leader of the coordination group answered within ${Math.ceil(afterMs / 1_000)} s`,
    {
      details: { voters },
      nextStep: 'rdb coordination:status shows which of its voters are up; most of them must be.',
    },
  )
}

function wrongAnswer(kind: string): never {
  throw new MeshError('ERR_PROTOCOL', `the leader of the coordination group answered ${kind}`)
}
