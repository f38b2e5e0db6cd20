/** `rdb reload`: applies a changed configuration to the local node. */
import type { Command } from 'commander'
import type { ReloadReport } from '../../../node/control/views.ts'
import { viewCommand } from '../../command.ts'
import type { CliContext } from '../../context.ts'

export function configureReload(command: Command, context: CliContext): void {
  viewCommand<ReloadReport, object, []>(command, context, {
    notes: `Reads the configuration file, the TLS certificate and the tokens of HTTP again, as the signal SIGHUP does. Connections and queries go on. If anything is wrong with them, nothing changes.`,
    examples: ['rdb reload', 'systemctl reload reedbase-mesh'],
    look: (node) => node.ask('reload'),
    text: reloadText,
  })
}

export function reloadText({ changed, needsRestart, overridden }: ReloadReport): string {
  const lines = [
    changed.length === 0 ? 'Nothing to apply.' : `Applied: ${changed.join(', ')}.`,
    ...(needsRestart.length === 0
      ? []
      : [`Restart the node to apply: ${needsRestart.join(', ')}.`]),
    ...(overridden === undefined
      ? []
      : [`These values of the file are overridden, and do not apply: ${overridden.join(', ')}.`]),
  ]
  return `${lines.join('\n')}\n`
}
