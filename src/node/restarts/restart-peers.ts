/** Asks members about restarts, and answers their questions (wire/restarts.ts). */
import { PeerRequests, type RequestMesh } from '../../mesh/membership/peer-requests.ts'
import { background } from '../../base/background.ts'
import type { RestartPlan } from './core/plan.ts'
import type { NodeReport } from './core/restart-machine.ts'
import type { Log } from '../../base/log.ts'
import { RESTART_REQUESTS, type RestartQuestion } from './wire/restarts.ts'
import type { AgreedPlan } from './agreed-plan.ts'
import type { OwnRestart } from './own-restart.ts'

export interface RestartPeersDeps {
  readonly self: { readonly peerId: string; readonly run: number }
  readonly mesh: RequestMesh
  readonly plan: Pick<AgreedPlan, 'orderFor'>
  readonly own: OwnRestart
  /** Returns whether the node may restart this one (`peers.settings`). */
  readonly mayRestart: (peerId: string) => boolean
  readonly handleAway: (peerId: string, forMs: number) => void
  readonly handleStartFailure: (peerId: string, text: string) => void
  readonly log: Log
}

export class RestartPeers {
  readonly counters = { malformed: 0 }
  readonly #deps: RestartPeersDeps
  readonly #requests: PeerRequests<RestartQuestion, NodeReport>

  constructor(deps: RestartPeersDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, RESTART_REQUESTS, this.counters)
  }

  async start(): Promise<void> {
    await this.#requests.serve((from, question) => this.#answer(from, question))
  }

  /**
   * Returns the report of any member, including this node.
   * @throws MeshError
   */
  async ask(peerId: string, question: RestartQuestion): Promise<NodeReport> {
    if (peerId === this.#deps.self.peerId) return this.#answer(peerId, question)
    return await this.#requests.ask(peerId, question)
  }

  #answer(from: string, question: RestartQuestion): NodeReport {
    const { own, mayRestart, handleAway, handleStartFailure } = this.#deps
    switch (question.ask) {
      case 'look': {
        const report = own.report(question.plan, question.isUpgrade)
        return mayRestart(question.by) ? report : { ...report, problem: refusal }
      }
      case 'restart':
        background(this.#restart(question.plan))
        break
      case 'away':
        handleAway(from, question.forMs)
        break
      case 'failed':
        handleStartFailure(from, question.text)
    }
    return own.report('', false)
  }

  /** Restarts this node if the agreed plan says so, whichever node has asked. */
  async #restart(id: string): Promise<void> {
    const { self, plan, own, mayRestart, log } = this.#deps
    try {
      const order = await plan.orderFor(id, self)
      if (order === null || own.isBusy) return
      if (mayRestart(order.by.peerId)) await own.begin(orderOf(order))
      else log.warn({ peerId: order.by.peerId }, `${order.by.name} may not restart this node`)
    } catch (error) {
      // The next report contains the reason.
      log.debug({ err: error }, 'the order to restart was not carried out')
    }
  }
}

const refusal = 'its option peers.settings does not let that node restart it'

function orderOf({ id, by, isUpgrade }: RestartPlan): Parameters<OwnRestart['begin']>[0] {
  return { plan: id, isUpgrade, reason: `rolling restart, ordered at ${by.name}` }
}
