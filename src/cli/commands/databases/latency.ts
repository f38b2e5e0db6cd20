/** `rdb db:latency`: round trips to the nodes that serve a database, now and in the past. */
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import {
  LATENCY_HOURS_MAX,
  LATENCY_HOURS_MIN,
  type LatencyView,
} from '../../../mesh/latency/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { latencyTable } from './latency-table.ts'

interface Flags extends ViewFlags {
  readonly hours: string
  readonly wide?: true
  readonly chart?: string
}

export function configureLatency(command: Command, context: CliContext): void {
  command
    .argument('[database]', 'name of the database; not needed if there is only one')
    .option('--hours <n>', `how far back, ${LATENCY_HOURS_MIN} to ${LATENCY_HOURS_MAX}`, '1')
    .option('--wide', 'add loss, jitter, bandwidth and the response time of queries')
    .option('--chart <file.svg>', 'also write the round trips over time as an SVG file')
  viewCommand(command, context, {
    canWatch: true,
    notes: `The local node measures round trips of its pings and datagrams, and keeps one value a minute. The column Trend, on a terminal, shows the averages from 0 to the highest one. First byte (--wide) is the time until queries got their first answer, the work of the other node included.`,
    examples: [
      'rdb db:latency users_prod',
      'rdb db:latency users_prod --hours 24',
      'rdb db:latency users_prod --wide',
      'rdb db:latency users_prod --hours 6 --chart latency.svg',
      'rdb db:latency users_prod --json | jq .nodes[].roundTrips.maxMs',
    ],
    look: async (node, { hours, chart, watch }: Flags, name?: string) => {
      const hoursBack = hoursOf(hours)
      if (chart !== undefined && watch === true)
        throw new MeshError('ERR_OPTION_INVALID', '--chart and --watch exclude each other', {
          nextStep: 'Leave one of them out.',
        })
      const database = await node.databaseOf(name)
      const view = await node.ask('latency', { database, hours: hoursBack })
      if (chart !== undefined) await writeChart(chart, view, context)
      return view
    },
    text: (view, { wide }) => latencyTable(view, { isWide: wide === true }, context),
  })
}

async function writeChart(
  path: string,
  view: LatencyView,
  { cwd, stderr, wallMs }: CliContext,
): Promise<void> {
  const { latencyChart } = await import('./latency-chart.ts')
  try {
    await writeFile(resolve(cwd, path), latencyChart(view, wallMs()))
  } catch (error) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `cannot write the chart ${path}: ${errorMessage(error)}`,
      { nextStep: 'Give --chart a file in a folder that you may write to.', cause: error },
    )
  }
  await stderr.write(`Chart: ${path}\n`)
}

function hoursOf(text: string): number {
  const hours = /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : Number.NaN
  if (hours >= LATENCY_HOURS_MIN && hours <= LATENCY_HOURS_MAX) return hours
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `--hours ${JSON.stringify(text)} is not a number from ${LATENCY_HOURS_MIN} to ${LATENCY_HOURS_MAX}`,
    { nextStep: 'Give hours, for example --hours 0.5.' },
  )
}
