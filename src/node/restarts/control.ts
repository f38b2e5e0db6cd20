/** Answers the requests of `rdb restart`. */
import type { LoadView } from '../../mesh/load/views.ts'
import type { RestartControl, RestartStep } from './views.ts'
import type { OwnRestart } from './own-restart.ts'
import type { RollingRestarts } from './rolling-restarts.ts'

export interface RestartControlParts {
  readonly own: Pick<OwnRestart, 'begin' | 'inability' | 'run'>
  readonly rolling: Pick<RollingRestarts, 'begin' | 'status' | 'cancel'>
  readonly self: { readonly name: string }
  readonly localLoad: () => Pick<LoadView, 'inFlight'>
  readonly drainMs: number
}

export function answerRestart(parts: RestartControlParts, request: RestartControl): unknown {
  switch (request.method) {
    case 'restart':
      return restarting(parts, request.upgrade)
    case 'restart-nodes':
      return parts.rolling.begin({ ...request, isUpgrade: request.upgrade })
    case 'restart-status':
      return parts.rolling.status()
    case 'restart-cancel':
      return parts.rolling.cancel()
  }
}

/** Streams the steps, because an upgrade may take longer than the timeout of a single response. */
async function* restarting(
  { own, self, localLoad, drainMs }: RestartControlParts,
  isUpgrade: boolean,
): AsyncGenerator<RestartStep, void, void> {
  if (isUpgrade && own.inability(true) === null) yield { kind: 'upgrading' }
  await own.begin({ plan: null, isUpgrade, reason: 'rdb restart' })
  const { inFlight } = localLoad()
  const { pid } = process
  yield { kind: 'stopping', pid, name: self.name, inFlight, drainMs, startedWallMs: own.run }
}
