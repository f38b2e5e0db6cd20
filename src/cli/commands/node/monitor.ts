import { Option, type Command } from 'commander'
import type { LogLineLevel } from '../../../monitoring/events/views.ts'
import { nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { monitorLine } from '../../output/event-line.ts'

export function configureMonitor(command: Command, context: CliContext): void {
  const { stdout, stderr } = context
  command
    .addOption(
      new Option(
        '--level <level>',
        "lowest level of the log lines, independent of the node's own log",
      )
        .choices(['debug', 'info', 'warn', 'error'] satisfies LogLineLevel[])
        .default('info'),
    )
    .option('--json', 'print one JSON object a line')
  nodeCommand(command, context, {
    notes: `Events are always shown. If you read too slowly, the node drops lines and reports how many.
Exits with code 0 when the node stops, and with 3 when it ends unexpectedly.`,
    examples: [
      'rdb monitor',
      'rdb monitor --level debug',
      `rdb monitor --level warn --json | jq 'select(.kind == "event").event.type'`,
    ],
    run: async (node, { level, json }: ViewFlags & { readonly level: LogLineLevel }) => {
      let reason: string | null = null
      for await (const line of node.follow('monitor', { level })) {
        if (json === true) await stdout.write(`${JSON.stringify(line)}\n`)
        else if (line.kind !== 'end') await stdout.write(`${monitorLine(line, stdout)}\n`)
        if (line.kind === 'end') {
          reason = line.reason
          break
        }
      }
      if (json !== true)
        await stderr.write(
          reason === null ? 'The node has stopped.\n' : `The node is stopping: ${reason}.\n`,
        )
    },
  })
}
