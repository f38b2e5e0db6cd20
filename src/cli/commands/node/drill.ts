import type { Command } from 'commander'
import { DRILL_MS_MAX } from '../../../mesh/load/core/types.ts'
import { MeshError } from '../../../base/errors.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import type { LoadView } from '../../../mesh/load/views.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { durationFlag, percentFlag } from '../../flag-values.ts'
import { formatPercent } from '../../output/format.ts'
import { shellWord } from '../../output/shell-word.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'

interface Flags extends ViewFlags {
  readonly cpu?: string
  readonly memory?: string
  readonly for: string
  readonly end?: true
}

export function configureDrill(command: Command, context: CliContext): void {
  command
    .option('--cpu <percent>', 'CPU load to report')
    .option('--memory <percent>', 'memory use to report')
    .option(
      '--for <duration>',
      `length of the drill (ms, s, m, h), at most ${writeDuration(DRILL_MS_MAX)}`,
      '30s',
    )
    .option('--end', 'end the drill now')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `The local node only reports this load, and the mesh routes queries accordingly. Every table marks the values as a drill.`,
    examples: [
      'rdb drill --cpu 95 --for 30s',
      'rdb drill --cpu 95 --memory 50 --for 5m',
      'rdb drill --end',
    ],
    run: async (node, flags: Flags) => {
      const cpuPercent = percentFlag('--cpu', flags.cpu) ?? null
      const memoryPercent = percentFlag('--memory', flags.memory) ?? null
      const isEmpty = cpuPercent === null && memoryPercent === null
      if (flags.end === true) {
        if (!isEmpty)
          throw new MeshError('ERR_OPTION_INVALID', '--end excludes --cpu and --memory', {
            nextStep: 'End the drill with rdb drill --end.',
          })
        const load = await node.ask('drill-end')
        if (flags.json === true) return await context.stdout.write(jsonText(load))
        return await context.stdout.write(`The drill is over. Measured: ${loadText(load)}\n`)
      }
      if (isEmpty)
        throw new MeshError('ERR_OPTION_INVALID', 'a drill needs --cpu, --memory or both', {
          nextStep: 'For example: rdb drill --cpu 95 --for 30s',
        })
      const forMs = durationFlag('--for', flags.for, { maxMs: DRILL_MS_MAX })
      const load = await node.ask('drill-start', { cpuPercent, memoryPercent, forMs })
      if (flags.json === true) return await context.stdout.write(jsonText(load))
      await context.stdout.write(
        `Drill for ${formatDuration(forMs)}: this node reports ${loadText(load)}\nEnd it early with ${endCommand(flags)}.\n`,
      )
    },
  })
}

/** The command that ends the drill of the node that these flags chose. */
function endCommand({ node, dataDir }: Flags): string {
  if (dataDir !== undefined) return `rdb drill --end --data-dir ${shellWord(dataDir)}`
  return node === undefined ? 'rdb drill --end' : `rdb drill --end --node ${shellWord(node)}`
}

function loadText({ cpuPercent, memoryPercent, overloaded }: LoadView): string {
  return `CPU ${formatPercent(cpuPercent)}, memory ${formatPercent(memoryPercent)}${overloaded ? '; it counts as overloaded' : ''}`
}
