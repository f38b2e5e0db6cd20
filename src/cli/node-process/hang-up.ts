import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { CliContext, RunningNode } from '../context.ts'

/** Reloads the configuration at SIGHUP. The log says what changed, or why nothing did. */
export function reloadOnHangUp(
  node: Pick<RunningNode, 'reload'>,
  log: Pick<Log, 'error'>,
  context: Pick<CliContext, 'onHangUp'>,
): void {
  context.onHangUp(() => {
    node.reload().catch((error: unknown) => {
      const { message } = error as Error
      const nextStep = error instanceof MeshError ? error.nextStep : undefined
      log.error({ err: error, nextStep }, `Nothing was reloaded: ${message}`)
    })
  })
}
