/**
 * Chooses the voters while this node leads: it lets new ones copy the log, and replaces those that
 * stay away. It changes one voter at a time, so that a quorum always remains.
 */
import type { Configuration, Voter } from '../raft/core/types.ts'
import {
  type CurrentVoter,
  nextVoterStep,
  type VoterCandidate,
  FILLED_COUNT,
  isPermanent,
  voterCountOf,
} from './core/voter-choice.ts'
import { type Clock, type Timer, pause } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Standing } from '../../mesh/membership/core/members/roles.ts'

const STEP_INTERVAL_MS = 1_000
/** Time between two steps while a voter waits to leave. */
const RETIRE_INTERVAL_MS = 20
/** Maximum absence of a voter, for example for a restart, before another member replaces it. */
export const ABSENCE_MS_MAX = 60_000
/** A group of five waits this long before it shrinks: a voter may be about to open its copy. */
const SHRINK_AFTER_MS = 15_000
/** Time after which a member is asked again to create a copy of the log. */
const ENLIST_INTERVAL_MS = 10_000

export interface ManagedMember extends VoterCandidate {
  readonly name: string
  /** True if the member has failed and returned repeatedly. */
  readonly isFlapping: boolean
  /** True if the member left or an operator removed it, `awayMs` ago. */
  readonly isGone: boolean
  readonly wasRemoved: boolean
  readonly holdsCopy?: boolean
  /** Time since the member left or failed; 0 while it is up. */
  readonly awayMs: number
  /** The group that the member's record names, or `etcd`; see `MemberRecord`. */
  readonly coordination: string | null
}

export interface VoterManagerDeps {
  readonly clock: Clock
  readonly log: Log
  /** Returns the configuration of the group; null while this node does not lead. */
  readonly configuration: () => Configuration | null
  /** Returns all members, including this node. */
  readonly members: () => readonly ManagedMember[]
  /** Returns the id of the node's voter, null if it has none, undefined while that is unknown. */
  readonly voterIdOf: (peerId: string) => string | null | undefined
  /** Asks a member to create a copy of the log. Its answer goes to `handleEnlisted`. */
  readonly enlist: (peerId: string) => void
  /** Returns false if the change was refused, for example because an earlier one is under way. */
  readonly change: (configuration: Configuration) => boolean
  /** Called about once a second while this node leads. */
  readonly onStep: () => void
}

export class VoterManager {
  readonly #deps: VoterManagerDeps
  readonly #askedMs = new Map<string, number>()
  /** PeerIds of voters that are about to leave. They must be replaced first. */
  readonly #retiring = new Set<string>()
  /** PeerIds of departed voters that an operator is removing. */
  readonly #removing = new Set<string>()
  /** Time at which this node began to lead. */
  #startedMs: number | null = null
  #surplusSinceMs: number | null = null
  #timer: Timer | null = null

  constructor(deps: VoterManagerDeps) {
    this.#deps = deps
  }

  start(): void {
    this.#startedMs ??= this.#deps.clock.nowMs()
    this.#timer ??= this.#deps.clock.setTimer(STEP_INTERVAL_MS, () => {
      this.#timer = null
      this.step()
      this.#deps.onStep()
      if (this.#deps.configuration() !== null) this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#startedMs = this.#surplusSinceMs = null
    this.#askedMs.clear()
    this.#retiring.clear()
  }

  /**
   * Resolves to true when the node may stop. That is at once, unless a replacement would save the
   * quorum. Resolves to false if this node does not lead, or after `boundMs`.
   */
  async retire(peerId: string, boundMs: number): Promise<boolean> {
    const { clock, configuration } = this.#deps
    const untilMs = clock.nowMs() + boundMs
    while (clock.nowMs() < untilMs) {
      const current = configuration()
      if (current === null) break
      if (this.#isSpared(peerId, current)) {
        this.#retiring.delete(peerId)
        return true
      }
      this.#retiring.add(peerId)
      this.step()
      await pause(clock, RETIRE_INTERVAL_MS)
    }
    this.#retiring.delete(peerId)
    return false
  }

  /**
   * Removes a voter that is away, on an operator's order. Resolves to false if it is up, if this
   * node does not lead, or after `boundMs`.
   */
  async remove(peerId: string, boundMs: number): Promise<boolean> {
    const { clock, configuration, members } = this.#deps
    if (members().some((member) => member.peerId === peerId && member.awayMs === 0)) return false
    const untilMs = clock.nowMs() + boundMs
    const votes = () => configuration()?.voters.some((voter) => voter.peerId === peerId)
    this.#removing.add(peerId)
    while (votes() === true && clock.nowMs() < untilMs) {
      this.step()
      await pause(clock, RETIRE_INTERVAL_MS)
    }
    this.#removing.delete(peerId)
    return votes() === false
  }

  /** Returns whether the other voters are a quorum, or too few members stay to make one. */
  #isSpared(peerId: string, { voters }: Configuration): boolean {
    if (!voters.some((voter) => voter.peerId === peerId)) return true
    const all = this.#deps.members()
    const votes = (member: ManagedMember) => voters.some((voter) => voter.peerId === member.peerId)
    const hasSpareSeat = all.filter(votes).filter(isPermanent).length < FILLED_COUNT
    const staying = all
      .filter((member) => member.peerId !== peerId && member.awayMs === 0)
      .filter((one) => isPermanent(one) || votes(one) || (hasSpareSeat && one.standing === 'spare'))
    return staying.length < voterCountOf(voters.length) / 2 || isQuorumAmong(staying, voters)
  }

  /** Takes the next step, if one is needed. */
  step(): void {
    const { configuration, members } = this.#deps
    const current = configuration()
    if (current === null) return
    const all = members()
    const known = new Map(all.map((member) => [member.peerId, member]))
    // Members with a copy stay listed, so an unlisted voter beside them was an application node.
    const forgotten: Standing = all.some(({ holdsCopy }) => holdsCopy) ? 'spare' : 'permanent'
    // Replace voters that are gone before those that wait to leave, which still answer.
    const states = current.voters
      .toSorted((one, other) => this.#waits(one) - this.#waits(other))
      .map((voter) => ({
        ...this.#stateOf(voter, all),
        standing: known.has(voter.peerId) ? known.get(voter.peerId)?.standing : forgotten,
      }))
    // After a reboot, membership may not know a voter yet. It gets the usual time to return.
    const isAwaited = states.some(({ peerId, state }) => state === 'present' && !known.has(peerId))
    if (isAwaited && states.every(({ state }) => state !== 'removed' && state !== 'lost')) return
    const learners = current.learners.filter(({ peerId }) => !this.#wasRemoved(peerId, all))
    const step = nextVoterStep(states, this.#candidates(all, states), learners.length)
    if (step?.kind !== 'remove') this.#surplusSinceMs = null
    if (step === null) return
    if (step.kind === 'remove') {
      if (!this.#delaysRemoval(step.voterId, states)) this.#dismiss(step.voterId, current, all)
      return
    }
    // Remove before adding: two departed application nodes among four voters would leave no quorum.
    const departed = states.find((voter) => voter.state === 'absent' && !isPermanent(voter))
    if (departed === undefined || !this.#dismiss(departed.id, current, all)) this.#add(step.peerId)
  }

  #delaysRemoval(voterId: string, voters: readonly CurrentVoter[]): boolean {
    const voter = voters.find(({ id }) => id === voterId)
    if (voter?.state !== 'present' || voter.standing !== 'spare' || voters.length !== 5)
      return false
    const nowMs = this.#deps.clock.nowMs()
    this.#surplusSinceMs ??= nowMs
    return nowMs - this.#surplusSinceMs < SHRINK_AFTER_MS
  }

  /** Returns whether the group has taken the change. */
  #dismiss(voterId: string, current: Configuration, all: readonly ManagedMember[]): boolean {
    const leaving = current.voters.find(({ id }) => id === voterId)
    const voters = current.voters.filter((voter) => voter !== leaving)
    // Without a quorum that is up, the group would stop until a voter returns. Nodes that wait to
    // leave have announced their departure, but still answer.
    const answering = all.filter(({ peerId, awayMs }) => awayMs === 0 || this.#retiring.has(peerId))
    if (leaving === undefined || !isQuorumAmong(answering, voters)) return false
    if (!this.#deps.change({ ...current, voters })) return false
    const { peerId } = leaving
    const name = all.find((member) => member.peerId === peerId)?.name ?? peerId
    this.#deps.log.info({ peerId }, `${name} does not vote any more`)
    return true
  }

  /** Adds a member as a learner after it has created a copy of the log. */
  handleEnlisted(voter: Voter): void {
    const current = this.#deps.configuration()
    if (current === null || !this.#askedMs.has(voter.peerId)) return
    if ([...current.voters, ...current.learners].some(({ id }) => id === voter.id)) return
    // This replaces an earlier learner that never caught up, and the voter whose log the node lost.
    const voters = current.voters.filter(({ peerId }) => peerId !== voter.peerId)
    this.#deps.change({ voters, learners: [voter] })
  }

  #add(peerId: string): void {
    const { clock, enlist } = this.#deps
    const nowMs = clock.nowMs()
    if (nowMs - (this.#askedMs.get(peerId) ?? -Infinity) < ENLIST_INTERVAL_MS) return
    this.#askedMs.set(peerId, nowMs)
    enlist(peerId)
  }

  #stateOf({ id, peerId }: Voter, members: readonly ManagedMember[]): CurrentVoter {
    if (this.#wasRemoved(peerId, members)) return { id, peerId, state: 'removed' }
    const member = members.find((other) => other.peerId === peerId)
    const nowMs = this.#deps.clock.nowMs()
    const awayMs = member?.awayMs ?? Math.max(1, nowMs - (this.#startedMs ?? nowMs))
    // While a voter waits to leave, there is no time to wait for those that are away.
    const isHurried = this.#retiring.size > 0 || (member !== undefined && !isPermanent(member))
    const patienceMs = isHurried ? 1 : ABSENCE_MS_MAX
    if (awayMs >= patienceMs || this.#retiring.has(peerId)) return { id, peerId, state: 'absent' }
    const known = this.#deps.voterIdOf(peerId)
    const isLost = awayMs === 0 && known !== undefined && known !== id
    return { id, peerId, state: isLost ? 'lost' : 'present' }
  }

  #wasRemoved(peerId: string, members: readonly ManagedMember[]): boolean {
    if (this.#removing.has(peerId)) return true
    return members.some((member) => member.peerId === peerId && member.wasRemoved)
  }

  #waits({ peerId }: Voter): number {
    return Number(this.#retiring.has(peerId))
  }

  /** Returns the members that can vote. A voter that may be restarting counts as steady. */
  #candidates(
    members: readonly ManagedMember[],
    voters: readonly CurrentVoter[],
  ): VoterCandidate[] {
    return members.flatMap((member) => {
      if (voters.some(({ peerId, state }) => peerId === member.peerId && state === 'present'))
        return [{ ...member, isSteady: !member.isFlapping }]
      return member.isGone || this.#retiring.has(member.peerId) ? [] : [member]
    })
  }
}

function isQuorumAmong(members: readonly ManagedMember[], voters: readonly Voter[]): boolean {
  const found = voters.filter(({ peerId }) => members.some((member) => member.peerId === peerId))
  return found.length > voters.length / 2
}
