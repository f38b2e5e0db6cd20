import type { Command } from 'commander'
import type { RttView } from '../../../mesh/latency/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { counted, formatCount, formatPercent } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { drawTable } from '../../output/table.ts'

export function configureRtt(command: Command, context: CliContext): void {
  command
    .argument('[a]', 'a member: its name, its PeerId or the end of it (default: all members)')
    .argument('[b]', 'another member (default: the local node)')
  viewCommand(command, context, {
    notes: `The local node has measured its own round trips. Values marked ≈ are estimated from the network coordinates of both members, which need a few rounds of pings to settle.`,
    examples: [
      'rdb rtt',
      'rdb rtt db2',
      'rdb rtt db2 db3',
      'rdb rtt --json | jq .[].measured.p99Ms',
    ],
    look: async (node, _flags: ViewFlags, a: string | undefined, b: string | undefined) => {
      const views = await node.ask('rtt', { from: a ?? null, to: b ?? null })
      return a === undefined ? views : views[0]
    },
    text: (view) => {
      if (view === undefined) return ''
      return 'from' in view ? rttSentence(view) : rttTable(view, context.stdout)
    },
  })
}

function rttTable(views: readonly RttView[], output: TextOutput): string {
  if (views.length === 0) return 'The mesh has no other member.\n'
  const rows = views.map(({ to, measured, estimated }) => [
    to,
    measured === null ? '–' : formatDuration(measured.smoothedMs),
    measured === null ? '–' : formatDuration(measured.p99Ms),
    measured === null ? '–' : formatCount(measured.samples),
    estimated === null ? '–' : estimateText(estimated),
  ])
  return drawTable(
    [
      { title: 'Member' },
      { title: 'Measured', align: 'right' },
      { title: 'p99', align: 'right' },
      { title: 'Samples', align: 'right' },
      { title: 'Estimated', align: 'right' },
    ],
    rows,
    output,
  )
}

function rttSentence({ from, to, measured, estimated }: RttView): string {
  const estimate =
    estimated === null ? null : `${estimateText(estimated)} estimated from coordinates`
  if (measured === null)
    return `${from} – ${to}: ${estimate ?? 'not measured by this node, and a coordinate is still missing'}\n`
  const { smoothedMs, p99Ms, samples } = measured
  return `${from} – ${to}: ${formatDuration(smoothedMs)} measured, p99 ${formatDuration(p99Ms)} over ${counted(samples, 'sample')}${estimate === null ? '' : ` (${estimate})`}\n`
}

function estimateText({ rttMs, error }: NonNullable<RttView['estimated']>): string {
  return `≈${formatDuration(rttMs)} ±${formatPercent(error * 100)}`
}
