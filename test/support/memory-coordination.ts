/**
 * Agreement among the nodes of one test. It uses the real state and the real expiry of claims, in
 * memory and with the clock of the test. Its only voter always leads.
 */
import { randomBytes } from 'node:crypto'
import type { Command } from '../../src/coordination/core/commands.ts'
import { Coordinator, type CoordinatorEffect } from '../../src/coordination/core/coordinator.ts'
import type {
  CoordinationAnswer,
  CoordinationRequest,
} from '../../src/coordination/core/requests.ts'
import { hasTimedOut } from '../../src/base/core/time-limit.ts'
import { MeshError } from '../../src/base/errors.ts'
import { MachineTimer } from '../../src/base/time/machine-timer.ts'
import type { Clock } from '../../src/base/time/clock.ts'
import type { Coordination, CoordinationListener } from '../../src/coordination/coordination.ts'

const leader = { term: 1, peerId: 'memory', isSelf: true }

export class MemoryCoordination {
  readonly #clock: Clock
  readonly #coordinator = new Coordinator(null)
  readonly #timer: MachineTimer
  /** Listeners by PeerId. */
  readonly #listeners = new Map<string, Set<CoordinationListener>>()
  readonly #answers = new Map<number, (answer: CoordinationAnswer) => void>()
  #index = 0
  #requests = 0
  #hasQuorum = true

  constructor(clock: Clock) {
    this.#clock = clock
    this.#timer = new MachineTimer(clock, this.#coordinator, (nowMs) =>
      this.#perform(this.#coordinator.handleTimeout(nowMs, clock.wallMs())),
    )
    this.#perform(this.#coordinator.handleLeaderChanged(clock.nowMs(), leader))
    this.#apply(null)
  }

  /** Returns the agreement as the node with this PeerId sees it. */
  join(peerId: string): Coordination {
    const listeners = new Set<CoordinationListener>()
    this.#listeners.set(peerId, listeners)
    const ask = async (
      request: CoordinationRequest,
      signal: AbortSignal,
    ): Promise<CoordinationAnswer> => await this.#ask(peerId, request, signal)
    const run = async (command: CommandContent, signal: AbortSignal): Promise<CoordinationAnswer> =>
      await ask({ kind: 'command', command: this.#command(command) }, signal)
    return {
      claim: async (claim, signal) => {
        const answer = await run({ kind: 'claim', claim }, signal)
        return replyOf(answer, 'claim').state
      },
      renew: async (claimIds, signal) => {
        const answer = await ask({ kind: 'renew', claimIds }, signal)
        return answer.kind === 'renewed' ? answer.states : unexpected(answer)
      },
      release: async (claimId, signal) => {
        await run({ kind: 'remove-claims', claimIds: [claimId], cause: 'released' }, signal)
      },
      leases: async (signal) => {
        const answer = await ask({ kind: 'leases' }, signal)
        return answer.kind === 'leases' ? answer.leases : unexpected(answer)
      },
      values: async (prefix, signal) => {
        const answer = await ask({ kind: 'values', prefix }, signal)
        return answer.kind === 'values' ? answer.values : unexpected(answer)
      },
      change: async (change, signal) => {
        const answer = await run({ kind: 'change', change }, signal)
        if (answer.kind === 'reply' && answer.reply.kind === 'conflict')
          throw new MeshError('ERR_VALUE_CHANGED', `${change.key} has another version`)
        return replyOf(answer, 'changed').version
      },
      observe: (listener) => {
        listeners.add(listener)
        return () => {
          listeners.delete(listener)
        }
      },
    }
  }

  /**
   * Sets whether there is a quorum. Without it, calls reject with ERR_NO_COORDINATION and no claim
   * ends.
   */
  setQuorum(hasQuorum: boolean): void {
    this.#hasQuorum = hasQuorum
    const now = hasQuorum ? leader : null
    this.#perform(this.#coordinator.handleLeaderChanged(this.#clock.nowMs(), now))
    this.#tell((listener) => listener.handleLeaderChanged?.(now?.peerId ?? null))
  }

  #command(content: CommandContent): Command {
    const id = content.kind === 'claim' ? content.claim.id : randomBytes(16).toString('hex')
    return { id, atWallMs: this.#clock.wallMs(), ...content }
  }

  async #ask(
    peerId: string,
    request: CoordinationRequest,
    signal: AbortSignal,
  ): Promise<CoordinationAnswer> {
    if (hasTimedOut(signal)) throw new MeshError('ERR_NO_COORDINATION', 'no answer in time')
    signal.throwIfAborted()
    if (!this.#hasQuorum)
      throw new MeshError('ERR_NO_COORDINATION', 'the voters of this test have no quorum')
    const number = ++this.#requests
    const answered = Promise.withResolvers<CoordinationAnswer>()
    this.#answers.set(number, answered.resolve)
    const from = { peerId, number }
    this.#perform(this.#coordinator.handleRequest(this.#clock.nowMs(), from, request))
    return await answered.promise
  }

  #perform(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'propose') this.#apply(effect.command)
      else if (effect.kind === 'read')
        this.#perform(this.#coordinator.handleReadReady(effect.number))
      else if (effect.kind === 'answer') {
        this.#answers.get(effect.to.number)?.(effect.answer)
        this.#answers.delete(effect.to.number)
      } else if (effect.change.kind === 'value-changed')
        this.#tell((listener) => listener.handleValuesChanged?.())
      else
        for (const listener of this.#listeners.get(effect.change.claim.holder.peerId) ?? [])
          listener.handleClaimsChanged?.()
    }
    this.#timer.rearm()
  }

  #apply(command: Command | null): void {
    const entry = { index: ++this.#index, term: leader.term, command }
    this.#perform(this.#coordinator.handleApplied(this.#clock.nowMs(), [entry]))
  }

  #tell(call: (listener: CoordinationListener) => void): void {
    for (const listeners of this.#listeners.values()) for (const one of listeners) call(one)
  }
}

type Without<T, Keys extends PropertyKey> = T extends unknown ? Omit<T, Keys> : never
type CommandContent = Without<Command, 'id' | 'atWallMs'>
type Reply = Extract<CoordinationAnswer, { kind: 'reply' }>['reply']

function replyOf<Kind extends Reply['kind']>(
  answer: CoordinationAnswer,
  kind: Kind,
): Extract<Reply, { kind: Kind }> {
  if (answer.kind !== 'reply') return unexpected(answer)
  if (answer.reply.kind === 'full') throw new MeshError('ERR_OVERLOADED', answer.reply.reason)
  return answer.reply.kind === kind
    ? (answer.reply as Extract<Reply, { kind: Kind }>)
    : unexpected(answer)
}

function unexpected(answer: CoordinationAnswer): never {
  throw new Error(`unexpected answer: ${answer.kind}`)
}
