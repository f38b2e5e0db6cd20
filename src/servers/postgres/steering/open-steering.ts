/** Lets an operator see and steer the PostgreSQL clients of all members from any of them. */
import { background } from '../../../base/background.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { PlaneDeps } from '../../../base/plane.ts'
import type { PauseOrder } from '../../../databases/pauses/orders.ts'
import { allowedMembers } from '../../../mesh/membership/access/peer-access.ts'
import { collectAnswers, type MemberAnswer } from '../../../mesh/membership/ask-members.ts'
import type { MemberEventType } from '../../../mesh/membership/core/types.ts'
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import { PeerRequests } from '../../../mesh/membership/peer-requests.ts'
import type { MemberPoolingView, PoolingSource } from '../../../monitoring/clients/views.ts'
import { LocalSteering, type LocalSteeringDeps } from './local-steering.ts'
import { type Answer, EMPTY_ANSWER, type Question, STEERING_REQUESTS } from './wire.ts'

/** Events of a member that may have missed an order. */
const RETURNS: readonly MemberEventType[] = [
  'member-joined',
  'member-updated',
  'member-refuted',
  'member-returning',
]

export interface SteeringDeps extends PlaneDeps, LocalSteeringDeps {
  readonly membership: MembershipPlane
}

export interface Steering extends PoolingSource, Pick<LocalSteering, 'clients'> {
  /** Asks every member, this node included. Never rejects. */
  askAll(question: Question): Promise<Array<MemberAnswer<Answer>>>
}

export async function openSteering(deps: SteeringDeps): Promise<Steering> {
  const { membership, pauses, log } = deps
  const { self, permissions } = membership
  const local = new LocalSteering(deps)
  const requests = new PeerRequests(membership.mesh, STEERING_REQUESTS)
  const isPermitted = ({ by }: PauseOrder): boolean =>
    by === self.peerId || permissions.allows('settings', [by])
  await requests.serve((from, question) => {
    if (question === null || !permissions.allows('settings', [from]))
      return { ...EMPTY_ANSWER, isRefused: true }
    if (question.ask !== 'orders') return local.answer(question, from)
    // A peer that passes an order on does not lend its own permission to it.
    return local.answer({ ...question, orders: question.orders.filter(isPermitted) }, from)
  })
  membership.listeners.add({
    handleEvent: ({ type, record: { peerId } }) => {
      const orders = RETURNS.includes(type) && peerId !== self.peerId ? pauses.gate.orders() : []
      // A leaf gets the orders from the hubs, without a dial from each other leaf.
      if (orders.length === 0 || membership.members.topology.isFellowLeaf(peerId)) return
      background(
        requests.ask(peerId, { ask: 'orders', orders }).catch((error: unknown) => {
          log.debug({ peerId, err: error }, 'a peer did not take the list of paused databases')
        }),
      )
    },
  })

  const askAll: Steering['askAll'] = (question) =>
    collectAnswers(
      [{ ...self, isUp: true }, ...allowedMembers(membership)],
      async (peerId, signal) => {
        if (peerId === self.peerId) return await local.answer(question, peerId)
        const answer = await requests.ask(peerId, question, signal)
        if (!answer.isRefused) return answer
        throw new MeshError('ERR_FORBIDDEN', `its peers.settings does not allow ${self.name}`)
      },
      errorMessage,
    )
  const list = async (): Promise<MemberPoolingView[]> =>
    (await askAll({ ask: 'list' })).flatMap(({ member, answer }) =>
      answer === null
        ? []
        : { ...answer, node: member.name, isLocal: member.peerId === self.peerId },
    )
  let round: Promise<MemberPoolingView[]> | null = null
  return {
    clients: local.clients,
    askAll,
    waits: () => local.waits(),
    pools: () => local.pools(),
    ofMembers: () => (round ??= list().finally(() => (round = null))),
  }
}
