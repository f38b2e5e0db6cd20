/** Decides whether a session should give up its connection for the copy that a new plan names. */
import { eligibilityOf, standingNumber } from './candidates.ts'
import { idlePrimary } from './idle-primary.ts'
import { lessBusy, type Queues } from './less-busy.ts'
import { firstOf, planRoute, type PlanInput } from './plan-route.ts'

export interface HeldCopy {
  /** The copy that the session reads at. */
  readonly peerId: string
  /** Its reason to leave: a shorter queue, a clearly better copy, or any that is planned. */
  readonly leavesFor: 'queue' | 'better' | 'any'
}

export function shouldMove(input: PlanInput, queues: Queues, held: HeldCopy): boolean {
  const { request, local, options } = input
  const { peerId, leavesFor } = held
  const isAtIdlePrimary = idlePrimary(input, queues)?.peerId === peerId
  if (leavesFor === 'queue')
    return !isAtIdlePrimary && lessBusy({ peerId, isConnected: true }, input, queues) !== null
  const plan = planRoute(input)
  const first = firstOf(plan, local.peerId)
  if (first === null || first === peerId) return false
  if (leavesFor === 'any' || plan.rule === 'question' || isAtIdlePrimary) return true
  if (first === local.peerId || peerId === local.peerId) return true
  const eligibility = eligibilityOf(request, local, options)
  const tierOf = (id: string): number => {
    const peer = input.peers().find((one) => one.peerId === id)
    return peer === undefined ? Infinity : standingNumber(peer, eligibility)
  }
  return (
    tierOf(first) < tierOf(peerId) ||
    queues.at(peerId).count >= options.reliefRatio * (queues.at(first).count + 1)
  )
}
