/** Starts, shows and cancels rolling restarts for commands. */
import { randomBytes, type KeyObject } from 'node:crypto'
import { cancelPlan, type RestartCandidate, restartOrder, type RestartPlan } from './core/plan.ts'
import type { NodeReport } from './core/restart-machine.ts'
import type { MemberState } from '../../mesh/membership/core/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { RESTART_NODES_MAX, signRestart } from './wire/restart-plan.ts'
import type { RestartQuestion } from './wire/restarts.ts'
import type { RollingRestartView } from './views.ts'
import { askMembers } from '../../mesh/membership/ask-members.ts'
import { findMember } from '../../mesh/membership/member-lookup.ts'
import type { AgreedPlan } from './agreed-plan.ts'

export interface RestartMember extends RestartCandidate {
  readonly state: MemberState
}

export interface RollingRestartRequest {
  /** Names or PeerIds; null for every member. */
  readonly nodes: readonly string[] | null
  readonly pauseMs: number
  readonly awayMsMax: number
  readonly isUpgrade: boolean
}

export interface RollingRestartsDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly key: KeyObject
  readonly plan: Pick<AgreedPlan, 'plan' | 'read' | 'change'>
  /** Returns this node and all members that have not left. */
  readonly members: () => readonly RestartMember[]
  /** Returns the PeerIds of the members that agree through another group or etcd. */
  readonly rivals: () => ReadonlySet<string>
  readonly ask: (peerId: string, question: RestartQuestion) => Promise<NodeReport>
  readonly clock: Clock
}

export class RollingRestarts {
  readonly #deps: RollingRestartsDeps

  constructor(deps: RollingRestartsDeps) {
    this.#deps = deps
  }

  /**
   * Checks that every node can restart, and then begins.
   * @throws MeshError ERR_CANNOT_RESTART, ERR_MEMBER_UNKNOWN, ERR_NO_COORDINATION,
   * ERR_VALUE_CHANGED
   */
  async begin({ nodes, ...options }: RollingRestartRequest): Promise<RollingRestartView> {
    const { self, key, plan: agreed, clock } = this.#deps
    const running = await agreed.read()
    if (running?.outcome === 'running')
      throw new MeshError(
        'ERR_CANNOT_RESTART',
        `a rolling restart that ${running.by.name} ordered is running`,
        { nextStep: 'Watch it with rdb restart --status, or end it with rdb restart --cancel.' },
      )
    const members = this.#deps.members()
    const chosen =
      nodes === null ? members : [...new Set(nodes.map((name) => findMember(name, members)))]
    if (chosen.length > RESTART_NODES_MAX)
      throw new MeshError('ERR_CANNOT_RESTART', `a restart has at most ${RESTART_NODES_MAX} nodes`)
    const id = randomBytes(8).toString('hex')
    await this.#checkAll(chosen, { ask: 'look', plan: id, by: self.peerId, ...options })
    const plan = signRestart(
      {
        ...options,
        // The encoded plan has whole milliseconds.
        pauseMs: Math.round(options.pauseMs),
        awayMsMax: Math.round(options.awayMsMax),
        id,
        by: self,
        startedWallMs: clock.wallMs(),
        endedWallMs: null,
        nodes: restartOrder(chosen).map(({ peerId, name }) => ({
          peerId,
          name,
          state: 'waiting',
          sinceWallMs: null,
          run: null,
          unready: [],
          problem: null,
        })),
        outcome: 'running',
      },
      key,
    )
    await agreed.change(plan, running)
    return viewOf(plan)
  }

  /** The last restart that this node knows; null before the first. */
  get last(): RollingRestartView | null {
    const { plan } = this.#deps.plan
    return plan === null ? null : viewOf(plan)
  }

  /**
   * Returns the last restart from a quorum; null before the first.
   * @throws MeshError ERR_NO_COORDINATION
   */
  async status(): Promise<RollingRestartView | null> {
    const plan = await this.#deps.plan.read()
    return plan === null ? null : viewOf(plan)
  }

  /**
   * Cancels the restart of the waiting nodes. A node that is restarting still returns.
   * @throws MeshError ERR_CANNOT_RESTART when none is running, ERR_NO_COORDINATION
   */
  async cancel(): Promise<RollingRestartView> {
    const { plan: agreed, clock } = this.#deps
    for (;;) {
      const plan = await agreed.read()
      if (plan?.outcome !== 'running')
        throw new MeshError('ERR_CANNOT_RESTART', 'no rolling restart is running', {
          nextStep: 'See the last one with rdb restart --status.',
        })
      const cancelled = cancelPlan(plan, clock.wallMs())
      try {
        await agreed.change(cancelled, plan)
        return viewOf(cancelled)
      } catch (error) {
        // Another node has changed the plan. Read it and try again.
        if (!(error instanceof MeshError) || error.code !== 'ERR_VALUE_CHANGED') throw error
      }
    }
  }

  /** @throws MeshError ERR_CANNOT_RESTART with the reason of each node that cannot restart */
  async #checkAll(nodes: readonly RestartMember[], question: RestartQuestion): Promise<void> {
    const { ask } = this.#deps
    const rivals = this.#deps.rivals()
    const findings = await askMembers(nodes, async ({ peerId, name, state }) => {
      if (state === 'failed') return { name, problem: 'it is down' }
      if (rivals.has(peerId))
        return { name, problem: 'it agrees through another coordination group, or through etcd' }
      return await ask(peerId, question).then(
        ({ problem }) => ({ name, problem }),
        () => ({ name, problem: 'it does not answer' }),
      )
    })
    const unable = findings.filter(({ problem }) => problem !== null)
    if (unable.length === 0) return
    const able = findings.filter(({ problem }) => problem === null).map(({ name }) => name)
    const reasons = unable.map(({ name, problem }) => `${name}: ${problem ?? ''}`)
    throw new MeshError(
      'ERR_CANNOT_RESTART',
      `nothing was restarted, because ${unable.length} of ${findings.length} nodes cannot restart. ${reasons.join('. ')}`,
      able.length === 0
        ? {}
        : { nextStep: `Fix that, or restart the others: rdb restart --nodes ${able.join(',')}` },
    )
  }
}

function viewOf({ by, isUpgrade, nodes, ...plan }: RestartPlan): RollingRestartView {
  const { id, startedWallMs, endedWallMs, pauseMs, outcome } = plan
  return {
    id,
    by: by.name,
    startedWallMs,
    endedWallMs,
    pauseMs,
    upgrade: isUpgrade,
    outcome,
    nodes: nodes.map(({ peerId, name, state, sinceWallMs, problem }) => ({
      peerId,
      name,
      state,
      sinceWallMs,
      problem,
    })),
  }
}
