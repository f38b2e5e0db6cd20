/** Asks members about restarts, and answers their questions (wire/restarts.ts). */
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import { background } from '../../base/background.ts'
import type { RestartPlan } from './core/plan.ts'
import type { NodeReport } from './core/restart-machine.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import {
  decodeNodeReport,
  decodeRestartQuestion,
  encodeNodeReport,
  encodeRestartQuestion,
  RESTART_MESSAGE_BYTES_MAX,
  RESTART_PROTOCOL,
  type RestartQuestion,
} from './wire/restarts.ts'
import type { AgreedPlan } from './agreed-plan.ts'
import type { OwnRestart } from './own-restart.ts'

const answerMsMax = 2_000

export interface RestartPeersDeps {
  readonly self: { readonly peerId: string; readonly run: number }
  readonly mesh: Pick<Mesh, 'request' | 'onRequest'>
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

  constructor(deps: RestartPeersDeps) {
    this.#deps = deps
  }

  async start(): Promise<void> {
    await this.#deps.mesh.onRequest(RESTART_PROTOCOL, RESTART_MESSAGE_BYTES_MAX, (from, bytes) => {
      const question = decodeRestartQuestion(bytes)
      if (question.ok) return encodeNodeReport(this.#answer(from, question.value))
      this.counters.malformed++
      throw new MeshError('ERR_PROTOCOL', `a question about restarts is ${question.reason}`)
    })
  }

  /**
   * Returns the report of any member, including this node.
   * @throws MeshError
   */
  async ask(peerId: string, question: RestartQuestion): Promise<NodeReport> {
    const { self, mesh } = this.#deps
    if (peerId === self.peerId) return this.#answer(peerId, question)
    const bytes = await mesh.request(peerId, RESTART_PROTOCOL, encodeRestartQuestion(question), {
      timeoutMs: answerMsMax,
      responseBytesMax: RESTART_MESSAGE_BYTES_MAX,
      signal: AbortSignal.timeout(answerMsMax),
    })
    const report = decodeNodeReport(bytes)
    if (report.ok) return report.value
    throw new MeshError('ERR_PROTOCOL', `the report of ${peerId} is ${report.reason}`)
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
