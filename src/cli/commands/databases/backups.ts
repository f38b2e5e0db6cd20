/** `rdb db:export`, `db:states` and `db:recover`: backups of a database, and its earlier states. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import type { CopyProgress } from '../../../node/databases/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { momentFlag } from '../../moment-flag.ts'
import { formatBytes, formatShare } from '../../output/format.ts'
import { drawTable } from '../../output/table.ts'
import { Progress } from '../../query/progress.ts'
import { savedText } from './registry.ts'

interface ExportFlags extends ViewFlags {
  readonly withDeleted?: boolean
}

interface RecoverFlags extends ViewFlags {
  readonly at?: string
  readonly state?: string
}

export function configureExport(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'a DuckDB database or data files, on any node')
    .argument('<path>', 'the new file or folder, on this host')
    .option(
      '--with-deleted',
      'copy a DuckDB file as it is: faster, but with the bytes of deleted rows',
    )
  viewCommand(command, context, {
    notes: `The local node writes one committed state, with all that was written before the command, while queries and writes go on. It reads a follower if there is one. The path must not exist, and appears only when it is complete. A DuckDB file is rewritten without deleted rows and unused space.`,
    examples: ['rdb db:export sales backup.duckdb'],
    look: (node, { withDeleted = false }: ExportFlags, database: string, path: string) =>
      untilCopied(
        node.stream('database-export', {
          database,
          path: resolve(context.cwd, path),
          isLocal: false,
          withDeleted,
        }),
        context,
      ),
    text: ({ database, path, from, sequence, bytes, isCurrent, standIns = [] }) => {
      const note = (text: string): string => `${context.stdout.style('yellow', 'note:')} ${text}\n`
      const stale = `That copy is not known to have the latest writes: see rdb db:nodes ${database}.`
      return [
        `Wrote state ${sequence} of ${database} from ${from} to ${path} (${formatBytes(bytes)}).\n`,
        isCurrent ? '' : note(stale),
        ...standIns.map((file) => note(`${file} has no data: the source could not send it.`)),
      ].join('')
    },
  })
}

export function configureStates(command: Command, context: CliContext): void {
  command.argument('<database>', 'a database that has the setting keep at this node')
  viewCommand(command, context, {
    notes:
      'rdb db:recover brings a state back for the moments from Since to Until. Other moments are not covered, as when the node was down or cut off.',
    examples: ['rdb db:states sales'],
    look: (node, _flags: ViewFlags, database: string) => node.ask('database-states', { database }),
    text: (states) =>
      drawTable(
        [{ title: 'State', align: 'right' }, { title: 'Since' }, { title: 'Until' }],
        states.map(({ sequence, wallMs, coveredMs }) => [
          String(sequence),
          new Date(wallMs).toISOString(),
          coveredMs === undefined ? 'unknown' : new Date(coveredMs).toISOString(),
        ]),
        context.stdout,
      ),
  })
}

export function configureRecover(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'a database that has the setting keep at this node')
    .argument('<name>', 'name of the new database')
    .option('--at <time>', 'how long ago, such as 10m, or a time such as 2026-07-14T14:03:00Z')
    .option('--state <number>', 'a state from rdb db:states')
  viewCommand(command, context, {
    notes: `The node writes the last state that it has kept from that time or before into the folder databases of its data folder, and serves it under the new name. The original stays as it is. For a moment that the node does not cover, the command fails and names the nearest ones.`,
    examples: [
      'rdb db:recover sales sales_before --at 10m',
      'rdb db:recover sales old --state 412',
    ],
    look: (node, flags: RecoverFlags, database: string, name: string) =>
      untilCopied(
        node.stream('database-recover', {
          database,
          name,
          ...wantedState(flags, context.wallMs()),
        }),
        context,
      ),
    text: (view) => {
      const { node, name, state, database } = view
      const since = new Date(state.wallMs).toISOString()
      return `${node} serves state ${state.sequence} of ${since} as ${name}, from ${database?.path}.\n${savedText(view, context.stdout)}`
    },
  })
}

function wantedState(
  { at, state }: RecoverFlags,
  nowMs: number,
): {
  readonly wallMs: number | null
  readonly sequence: number | null
} {
  if (at === undefined && state !== undefined && /^\d{1,15}$/.test(state))
    return { wallMs: null, sequence: Number(state) }
  if (at !== undefined && state === undefined)
    return { wallMs: momentFlag(at, nowMs), sequence: null }
  throw new MeshError(
    'ERR_OPTION_INVALID',
    'give either --at with a time, or --state with a number',
    {
      nextStep: 'Write --at 10m, --at 2026-07-14T14:03:00Z, or --state 412.',
    },
  )
}

async function untilCopied<View>(
  steps: AsyncIterable<CopyProgress<View>>,
  context: CliContext,
): Promise<View> {
  let status = 'finding the state'
  const progress = new Progress(context, () => Promise.resolve(status))
  try {
    for await (const step of steps) {
      if (step.kind === 'done') return step.view
      const { doneBytes, totalBytes } = step
      if (totalBytes > 0)
        status = `${formatShare(doneBytes, totalBytes)} of ${formatBytes(totalBytes)}`
    }
  } finally {
    await progress.end()
  }
  throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
}
