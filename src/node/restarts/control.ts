/** Control methods of `rdb restart`, `rdb stop` and `rdb leave`. */
import { flag, invalid, nullable, within } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { areTexts } from '../../base/files/json-file.ts'
import { isMapping } from '../../base/json-fields.ts'
import type { FlagChange } from '../config/start-flags.ts'
import type { Log } from '../../base/log.ts'
import type { LoadView } from '../../mesh/load/views.ts'
import { memberName } from '../../mesh/membership/control.ts'
import { RESTART_WAIT_MS_MAX } from './core/plan.ts'
import type { RestartsPlane } from './open-restarts.ts'
import type { LeavingView, RestartStep } from './views.ts'
import { RESTART_NODES_MAX } from './wire/restart-plan.ts'

export interface Deps {
  readonly restarts: RestartsPlane
  readonly shutdown: { start(reason: string): Promise<void> }
  readonly membership: { readonly self: { readonly name: string } }
  readonly memberViews: { self(): { readonly name: string }; localLoad(): LoadView }
  readonly options: { readonly drainMs: number }
  readonly log: Log
}

export const restartMethods = {
  /**
   * Answers when the node starts to leave. The node has stopped when its data folder is unlocked,
   * which happens last.
   */
  leave: method({}, ({ shutdown, memberViews, options, log }: Deps): LeavingView => {
    const { inFlight } = memberViews.localLoad()
    shutdown.start('rdb leave').catch((error: unknown) => {
      log.error({ err: error }, 'leaving failed')
    })
    return { pid: process.pid, name: memberViews.self().name, inFlight, drainMs: options.drainMs }
  }),
  /** Restarts the local node. */
  restart: method({ upgrade: flag }, (deps: Deps, { upgrade }) => restarting(deps, upgrade)),
  /** Restarts the local node with changed flags. */
  'restart-changed': method({ upgrade: flag, change: flagChange }, (deps: Deps, request) =>
    restarting(deps, request.upgrade, request.change),
  ),
  /**
   * Restarts the named nodes one after the other; null for all nodes. Each may be away for
   * `awayMsMax`.
   */
  'restart-nodes': method(
    {
      nodes: nullable(memberNames),
      pauseMs: within(0, RESTART_WAIT_MS_MAX, 'the milliseconds between two restarts'),
      awayMsMax: within(1_000, RESTART_WAIT_MS_MAX, 'the milliseconds of a restart'),
      upgrade: flag,
    },
    ({ restarts }: Deps, { upgrade, ...order }) =>
      restarts.rolling.begin({ ...order, isUpgrade: upgrade }),
  ),
  /** Returns the last rolling restart, or null. */
  'restart-status': method({}, ({ restarts }: Deps) => restarts.rolling.status()),
  'restart-cancel': method({}, ({ restarts }: Deps) => restarts.rolling.cancel()),
}

/** Streams the steps, because an upgrade may take longer than the timeout of a single response. */
async function* restarting(
  { restarts: { own }, membership, memberViews, options }: Deps,
  isUpgrade: boolean,
  change?: FlagChange,
): AsyncGenerator<RestartStep, void, void> {
  if (isUpgrade && own.inability(true) === null) yield { kind: 'upgrading' }
  await own.begin({ plan: null, isUpgrade, reason: 'rdb restart', change })
  yield {
    kind: 'stopping',
    pid: process.pid,
    name: membership.self.name,
    inFlight: memberViews.localLoad().inFlight,
    drainMs: options.drainMs,
    startedWallMs: own.run,
  }
}

function flagChange(value: unknown): FlagChange {
  const { flags, unset } = isMapping(value) ? value : {}
  const isArgument = (given: unknown): boolean =>
    given === true ||
    [given].flat().every((text) => typeof text === 'string' && !text.includes('\0'))
  if (isMapping(flags) && Object.values(flags).every(isArgument) && areTexts(unset))
    return { flags, unset }
  throw invalid('a change of flags needs their texts by option key, and a list of keys to unset')
}

function memberNames(value: unknown): readonly string[] {
  if (Array.isArray(value) && value.length > 0 && value.length <= RESTART_NODES_MAX)
    return value.map(memberName)
  throw invalid(`a restart takes 1 to ${RESTART_NODES_MAX} nodes`)
}
