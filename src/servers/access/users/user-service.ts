/**
 * Keeps the users the same at every node. A change is sent to every member that is up; members that
 * connect, and a random pair now and then, compare their users and exchange what one of them lacks
 * (core/users).
 *
 * As with cluster keys, any member may change users, unless the rule `peers.keys` of the receiving
 * node forbids it.
 */
import { randomBytes } from 'node:crypto'
import type { Mesh } from '../../../mesh/transport/libp2p/mesh.ts'
import { applyUserCommand, type UserCommand } from './core/commands.ts'
import { compareUsers, recordsOf, USER_ROUNDS_MAX, type UserDifference } from './core/exchange.ts'
import { mergeUsers, type UserRecord } from './core/users.ts'
import { MeshError } from '../../../base/errors.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import type { Coordination } from '../../../coordination/coordination.ts'
import {
  USERS_REQUESTS,
  type UsersAnswer,
  type UsersAnswerRefusal,
  type UsersQuestion,
} from './wire/users.ts'
import type { UserChangeView } from './views.ts'
import { collectAnswers } from '../../../mesh/membership/ask-members.ts'
import { PeerRequests } from '../../../mesh/membership/peer-requests.ts'
import { agreeOnChange } from './agreed-change.ts'
import type { UserStore } from './user-store.ts'
import { type ComparisonDeps, Comparisons } from '../../../mesh/membership/comparisons.ts'
import type { AllowedMember } from '../../../mesh/membership/access/peer-access.ts'

const NO_DIFFERENCE: UserDifference = { lackedThere: [], lackedHere: [] }
/** A starting node asks several peers, because one of them may have been away, too. */
const CATCH_UP_PEERS = 3
const CATCH_UP_MS = 2_000

export interface UserServiceDeps extends ComparisonDeps {
  readonly store: UserStore
  readonly mesh: ComparisonDeps['mesh'] &
    Pick<Mesh, 'request' | 'onRequest' | 'hasCurrentKey' | 'renew'>
  /** Members other than this node that have not left. */
  readonly members: () => readonly AllowedMember[]
  /** Whether the peer may change users of this node. */
  readonly mayChange: (peerId: string) => boolean
}

type UserAgreement = Pick<Coordination, 'values' | 'change'> & { readonly isOpen: boolean }

export class UserService {
  readonly counters = { comparisons: 0, comparisonFailures: 0, malformed: 0, changes: 0 }
  readonly #deps: UserServiceDeps
  #agreement: UserAgreement | null = null
  /** Settles when every change that the nodes may have agreed on is stored. */
  #committing: Promise<unknown> = Promise.resolve()
  readonly #comparisons: Comparisons
  readonly #requests: PeerRequests<UsersQuestion, UsersAnswer>

  constructor(deps: UserServiceDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, USERS_REQUESTS, this.counters)
    this.#comparisons = new Comparisons(deps, {
      name: 'users',
      counters: this.counters,
      reconcile: (peerId, signal) => this.#reconcile(peerId, signal),
    })
  }

  /** @param agreement orders changes across nodes, once there is a coordination group */
  async start(agreement: UserAgreement | null = null): Promise<void> {
    this.#agreement = agreement
    await this.#requests.serve((from, question) => this.#answer(from, question))
    this.#comparisons.start()
  }

  /** Learns the changes that this node has missed. Call it after the join, before any login. */
  async catchUp(): Promise<void> {
    const { mesh, clock, mayChange } = this.#deps
    const peers = mesh.connectedPeers().filter(mayChange).slice(0, CATCH_UP_PEERS)
    const comparisons = peers.map((peerId) => this.#comparisons.compare(peerId))
    await waitAtMost(clock, CATCH_UP_MS, Promise.all(comparisons))
  }

  stop(): void {
    this.#comparisons.stop()
  }

  /**
   * Changes a user here, then at every member that answers.
   * @throws MeshError ERR_OPTION_INVALID, ERR_DATA_DIR_UNUSABLE, ERR_OVERLOADED,
   * ERR_VALUE_CHANGED, ERR_NO_COORDINATION
   */
  async change(command: UserCommand): Promise<UserChangeView> {
    const { store, clock, log, self } = this.#deps
    const moment = () => ({ nowWallMs: clock.wallMs(), tag: randomBytes(4).toString('hex') })
    if (this.#agreement?.isOpen === true) {
      await agreeOnChange(command, {
        agreement: this.#agreement,
        selfPeerId: self.peerId,
        users: () => store.users,
        store: (record) =>
          store.change((users) => mergeUsers(users, [record], clock.wallMs()).users),
        learnFrom: (peerId) => this.#comparisons.compare(peerId),
        handleCommitting: (committing) => {
          this.#committing = Promise.allSettled([this.#committing, committing])
        },
        moment,
      })
    } else await store.change((users) => applyUserCommand(users, command, moment()))
    this.counters.changes++
    log.info({ user: command.name, action: command.action }, 'a user was changed')
    const answers = await collectAnswers(this.#deps.members(), this.#reconcile.bind(this))
    return {
      members: answers.map(({ member, problem }) => ({
        ...member,
        agrees: problem === null,
        problem,
      })),
    }
  }

  async #answer(from: string, { digest, users, wanted }: UsersQuestion): Promise<UsersAnswer> {
    const { store, mesh } = this.#deps
    if (!mesh.hasCurrentKey(from))
      return { digest: '0'.repeat(64), versions: null, users: [], refused: 'stranger' }
    await this.#committing
    const refused = await this.#accept(from, users)
    return {
      digest: store.digest,
      versions: digest === store.digest ? null : [...store.users.values()],
      users: recordsOf(store.users, wanted),
      refused,
    }
  }

  /** Merges a peer's records. Returns why one was refused, or null. */
  async #accept(from: string, records: readonly UserRecord[]): Promise<UsersAnswerRefusal | null> {
    const { store, clock, log, mayChange } = this.#deps
    let refused: UsersAnswerRefusal | null = null
    if (records.length === 0) return refused
    try {
      await store.change((users) => {
        const merge = mergeUsers(users, records, clock.wallMs())
        refused = merge.refused
        if (merge.changed.length === 0) return users
        if (!mayChange(from)) {
          refused = 'forbidden'
          return users
        }
        this.counters.changes++
        log.info({ users: merge.changed, peerId: from }, 'users changed at another node')
        return merge.users
      })
    } catch (error) {
      log.error({ peerId: from, err: error }, 'storing changed users failed')
      return error instanceof MeshError && error.code === 'ERR_OVERLOADED' ? 'busy' : 'failed'
    }
    return refused
  }

  /**
   * Exchanges records until the local node and the peer know the same users.
   * @throws MeshError
   */
  async #reconcile(peerId: string, signal: AbortSignal): Promise<void> {
    const { store, mesh } = this.#deps
    await mesh.renew(peerId, signal)
    let difference = NO_DIFFERENCE
    for (let round = 0; round < USER_ROUNDS_MAX; round++) {
      const { digest, versions, users, refused } = await this.#ask(peerId, difference, signal)
      const refusedHere = mesh.hasCurrentKey(peerId)
        ? await this.#accept(peerId, users)
        : 'stranger'
      if (digest === store.digest) return
      const problem = refused ?? refusedHere
      if (problem !== null) throw refusal(peerId, problem, refused !== null)
      difference = versions === null ? NO_DIFFERENCE : compareUsers(store.users, versions)
    }
    throw new MeshError('ERR_PROTOCOL', `${peerId} and this node do not agree on their users`)
  }

  async #ask(
    peerId: string,
    { lackedThere, lackedHere }: UserDifference,
    signal: AbortSignal,
  ): Promise<UsersAnswer> {
    const { store, mesh } = this.#deps
    if (lackedThere.length > 0 && !mesh.hasCurrentKey(peerId))
      throw refusal(peerId, 'stranger', false)
    const question: UsersQuestion = { digest: store.digest, users: lackedThere, wanted: lackedHere }
    return await this.#requests.ask(peerId, question, signal)
  }
}

const refusalTexts: Readonly<Record<UsersAnswerRefusal, string>> = {
  full: 'it has too many',
  ahead: 'its clock is more than a day behind',
  stranger: 'no connection proves a current cluster key',
  failed: 'it could not store them',
  busy: 'other changes wait there',
  forbidden: 'its option peers.keys does not allow the sender to change them',
}

function refusal(peerId: string, reason: UsersAnswerRefusal, isTheirs: boolean): MeshError {
  return new MeshError(
    'ERR_PROTOCOL',
    `${isTheirs ? peerId : 'this node'} refused the users: ${refusalTexts[reason]}`,
    { details: { peerId, refused: reason } },
  )
}
