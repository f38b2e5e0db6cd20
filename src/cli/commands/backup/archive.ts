/** `rdb archive:list`, `archive:restore` and `archive:verify`. They need no node. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { MeshError } from '../../../base/errors.ts'
import { timeText } from '../../../databases/archive/archive-text.ts'
import type { HistoryView } from '../../../databases/archive/moments.ts'
import { archiveUrl } from '../../../databases/archive/options.ts'
import type { RestoredView } from '../../../databases/archive/restore.ts'
import type { ObjectStore } from '../../../databases/archive/stores/object-store.ts'
import type { VerifiedView } from '../../../databases/archive/verify.ts'
import { addHelp, jsonText } from '../../command.ts'
import { type CliContext, Exit } from '../../context.ts'
import { interruptible } from '../../local-node.ts'
import { momentFlag } from '../../moment-flag.ts'
import { counted, formatBytes, formatShare } from '../../output/format.ts'
import { Progress } from '../../query/progress.ts'

interface Flags {
  readonly at?: string
  readonly history?: string
  readonly json?: true
}

const URL_HELP = 'a folder, or s3://bucket/prefix'
const KEYS_NOTE = 'It needs no node. Keys and endpoint of a bucket come from the AWS_* variables.'

export function configureArchiveList(command: Command, context: CliContext): void {
  addSharedOptions(command.argument('<url>', URL_HELP))
  addHelp(command, {
    notes: `Prints each state in the order of its commits, with the time for --at of rdb archive:restore. It reads no blocks: rdb archive:verify checks those. ${KEYS_NOTE}`,
    examples: ['rdb archive:list s3://backups/shop'],
  })
  command.action((url: string, flags: Flags) =>
    interruptible(context, async (signal) => {
      const { historiesIn } = await import('../../../databases/archive/restore.ts')
      const { listMoments } = await import('../../../databases/archive/moments.ts')
      const views: HistoryView[] = []
      await withStore(url, context, signal, async (store) => {
        for (const history of await historiesIn(store, flags.history))
          views.push(await listMoments(await history.survey()))
      })
      await context.stdout.write(flags.json ? jsonText(views) : views.map(historyText).join(''))
    }),
  )
}

export function configureArchiveRestore(command: Command, context: CliContext): void {
  command
    .argument('<url>', URL_HELP)
    .argument('<path>', 'the new DuckDB file')
    .option(
      '--at <time>',
      'how long ago, such as 10m, or a time such as 2026-07-14T14:03:00Z (default: the newest state)',
    )
  addSharedOptions(command)
  addHelp(command, {
    notes: `Checks every block. The path must not exist, and appears only when it is complete. ${KEYS_NOTE}`,
    examples: [
      'rdb archive:restore s3://backups/shop shop.duckdb',
      'rdb archive:restore /mnt/archive before.duckdb --at 10m',
    ],
  })
  command.action((url: string, path: string, { at, history, json }: Flags) =>
    interruptible(context, async (signal) => {
      const wallMs = at === undefined ? undefined : momentFlag(at, context.wallMs())
      const { restore } = await import('../../../databases/archive/restore.ts')
      const view = await withStore(url, context, signal, (store, report) =>
        restore(
          store,
          { history, wallMs },
          {
            path: resolve(context.cwd, path),
            checkpoint,
            onProgress: ({ doneBytes, totalBytes }) =>
              report(`${formatShare(doneBytes, totalBytes)} of ${formatBytes(totalBytes)}`),
            signal,
          },
        ),
      )
      await context.stdout.write(json ? jsonText(view) : restoredText(view, wallMs))
      for (const warning of view.warnings) await context.stderr.write(`warning: ${warning}\n`)
    }),
  )
}

export function configureArchiveVerify(command: Command, context: CliContext): void {
  addSharedOptions(command.argument('<url>', URL_HELP))
  addHelp(command, {
    notes: `Downloads and checks every block of every kept state, and shows which times are covered. Exits with code 1 on a missing or damaged object, or without any state. ${KEYS_NOTE}`,
    examples: ['rdb archive:verify s3://backups/shop'],
  })
  command.action((url: string, flags: Flags) =>
    interruptible(context, async (signal) => {
      const { historiesIn } = await import('../../../databases/archive/restore.ts')
      const { verify } = await import('../../../databases/archive/verify.ts')
      const views: VerifiedView[] = []
      await withStore(url, context, signal, async (store, report) => {
        for (const history of await historiesIn(store, flags.history))
          views.push(await verify(history, (soFar) => report(countsText(soFar))))
      })
      await context.stdout.write(flags.json ? jsonText(views) : views.map(verifiedText).join(''))
      if (
        views.some(({ faults }) => faults.length > 0) ||
        views.every(({ states }) => states === 0)
      )
        throw new Exit(1)
    }),
  )
}

function addSharedOptions(command: Command): void {
  command
    .option('--history <name>', 'a database, or one of its histories, if the archive has several')
    .option('--json', 'print JSON')
}

async function withStore<Result>(
  given: string,
  context: CliContext,
  signal: AbortSignal,
  work: (store: ObjectStore, report: (status: string) => void) => Promise<Result>,
): Promise<Result> {
  const url = archiveUrl.read(given, context.cwd)
  // The error leaves out the given URL, which may hold credentials.
  if (url === null)
    throw new MeshError('ERR_OPTION_INVALID', 'that is no URL of an archive', {
      nextStep: `Give ${archiveUrl.allowed}.`,
    })
  const { openStore } = await import('../../../databases/archive/stores/open-store.ts')
  let status = 'reading the archive'
  const progress = new Progress(context, () => Promise.resolve(status))
  try {
    return await work(await openStore(url, signal), (text) => (status = text))
  } finally {
    await progress.end()
  }
}

async function checkpoint(path: string): Promise<void> {
  const { checkpointFile } = await import('../../../engines/duckdb/create-database.ts')
  await checkpointFile('restored', path)
}

function historyText({ history, moments }: HistoryView): string {
  const lines = moments.map(({ wallMs, untilMs, bytes, isBeforeGap }, index) => {
    const until = isBeforeGap || index === moments.length - 1 ? `, until ${timeText(untilMs)}` : ''
    return `  ${timeText(wallMs)}  ${formatBytes(bytes)}${until}${isBeforeGap ? ', then a gap' : ''}\n`
  })
  return `${history}: ${counted(moments.length, 'moment')}\n${lines.join('')}`
}

function restoredText(
  { path, history, bytes, wallMs, archivedUntilMs }: RestoredView,
  wantedMs?: number,
): string {
  const relation =
    wantedMs === undefined
      ? `The archive has the commits until ${timeText(Math.max(wallMs, archivedUntilMs))}.`
      : `That is the last one kept, ${formatDuration(wantedMs - wallMs)} before the given time.`
  return `Wrote the state of ${timeText(wallMs)} to ${path} (${formatBytes(bytes)}), from ${history}.\n${relation}\n`
}

function verifiedText(view: VerifiedView): string {
  const { history, sinceMs, untilMs, gaps, faults } = view
  const lines = [
    `${history}: ${countsText(view)}, ${faults.length === 0 ? 'no fault' : 'damaged'}`,
    ...(sinceMs === null || untilMs === null
      ? []
      : [`from ${timeText(sinceMs)} to ${timeText(untilMs)}`]),
    ...gaps.map((gap) => `not from ${timeText(gap.sinceMs)} to ${timeText(gap.untilMs)}`),
    ...faults,
  ]
  return `${lines.join('\n  ')}\n`
}

function countsText({ states, blocks }: VerifiedView): string {
  return `${counted(states, 'state')}, ${counted(blocks, 'block')}`
}
