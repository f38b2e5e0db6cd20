/** The commands of an operator that programs have, too. They run the control methods of `rdb`. */
import type { ControlHandler } from '../base/control/control-server.ts'
import type { CallName, RequestOf, ResultOf } from '../base/control/methods.ts'
import type { ForceLeaveView } from '../mesh/membership/views.ts'
import type { ControlMethods } from './control/methods.ts'
import { RESTART_WAITS } from './restarts/core/plan.ts'
import type { RollingRestartView } from './restarts/views.ts'

export interface RollingRestartOptions {
  /** Names or PeerIds. Default: all members but this node, which its program has to restart. */
  readonly nodes?: readonly string[]
  /** Time between the return of a node and the next restart. Default 2,000. */
  readonly pauseMs?: number
  /** How long a node may be away, before the restart stops. Default 120,000. */
  readonly timeoutMs?: number
  /** Each node first runs the `upgradeCommand` of its own configuration. */
  readonly upgrade?: boolean
}

/** Restarts nodes one at a time, as `rdb restart --nodes` does. It needs a coordination group. */
export interface RollingRestarts {
  /**
   * Resolves when the restart has begun. It goes on without this node.
   * @throws MeshError ERR_CANNOT_RESTART, ERR_MEMBER_UNKNOWN, ERR_NO_COORDINATION
   */
  start(options?: RollingRestartOptions): Promise<RollingRestartView>
  /**
   * Returns the last restart, whose `outcome` is `running` until its end; null before the first.
   * @throws MeshError ERR_NO_COORDINATION
   */
  status(): Promise<RollingRestartView | null>
  /**
   * Restarts no further node.
   * @throws MeshError ERR_CANNOT_RESTART if no restart is running, ERR_NO_COORDINATION
   */
  cancel(): Promise<RollingRestartView>
}

export interface Operations {
  readonly restarts: RollingRestarts
  readonly removeMember: (member: string) => Promise<ForceLeaveView>
  readonly setStrategy: (database: string, strategy: string | null) => Promise<void>
}

/** `others` returns the PeerIds of the other members that have not left. */
export function operationsOf(answer: ControlHandler, others: () => readonly string[]): Operations {
  const call = async <Name extends CallName<ControlMethods>>(
    method: Name,
    fields: RequestOf<ControlMethods[Name]>,
  ): Promise<ResultOf<ControlMethods[Name]>> =>
    (await answer({ ...fields, method }, new AbortController().signal)) as ResultOf<
      ControlMethods[Name]
    >
  return {
    restarts: {
      start: ({
        nodes = others(),
        pauseMs = RESTART_WAITS.pauseMs,
        timeoutMs: awayMsMax = RESTART_WAITS.awayMs,
        upgrade = false,
      } = {}) => call('restart-nodes', { nodes, pauseMs, awayMsMax, upgrade }),
      status: () => call('restart-status', {}),
      cancel: () => call('restart-cancel', {}),
    },
    removeMember: (member) => call('force-leave', { member }),
    setStrategy: async (database, strategy) => {
      await call('routing-config', { database, change: { strategy }, save: false })
    },
  }
}
