/** Sources and followers, as `rdb db:nodes` and `rdb status` show them. */
import type { NodeView, ReplicationView } from '../../databases/views.ts'
import type { TextOutput } from '../context.ts'
import { formatBytes } from './format.ts'
import { drawTable } from './table.ts'

/** `42% of 1.2 GB`. */
export function progressText({
  doneBytes,
  totalBytes,
}: NonNullable<ReplicationView['progress']>): string {
  return `${Math.floor((100 * doneBytes) / (totalBytes || 1))}% of ${formatBytes(totalBytes)}`
}

/** `fetching 42% of 1.2 GB`. */
export function activityText({ activity, progress }: ReplicationView): string {
  return progress === null ? activity : `${activity} ${progressText(progress)}`
}

/** Returns nothing for a database without sources and followers. */
export function replicationTable(nodes: readonly NodeView[], output: TextOutput): string {
  const copies = nodes.flatMap(({ name, replication }) =>
    replication === undefined ? [] : { name, ...replication },
  )
  if (copies.length === 0) return ''
  const table = drawTable(
    [
      { title: 'Location' },
      { title: 'State' },
      { title: 'Identity', priority: 1 },
      { title: 'Epoch', align: 'right', priority: 2 },
      { title: 'Sequence', align: 'right', priority: 6 },
      { title: 'Sent', align: 'right', priority: 3 },
      { title: 'Received', align: 'right', priority: 5 },
      { title: 'Disk', align: 'right', priority: 4 },
    ],
    copies.map((copy) => [
      copy.name,
      copy.problem === null ? activityText(copy) : output.style('yellow', activityText(copy)),
      copy.identity ?? '–',
      String(copy.epoch ?? '–'),
      String(copy.sequence ?? '–'),
      formatBytes(copy.sentBytes),
      formatBytes(copy.receivedBytes),
      copy.diskBytes === null ? '–' : formatBytes(copy.diskBytes),
    ]),
    output,
  )
  const problems = copies.flatMap(({ name, problem }) =>
    problem === null ? [] : `${name}: ${problem.reason}. ${problem.nextStep}\n`,
  )
  const sentences = nodes.flatMap(({ notes = [] }) => notes.map((note) => `${note}\n`))
  return [table, ...problems, ...sentences].join('')
}
