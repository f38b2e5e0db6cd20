import { setTimeout as delay } from 'node:timers/promises'
import { Option, type Command } from 'commander'
import { addNodeOptions, addHelp, findDataDir, jsonText, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import { interruptible, LocalNode } from '../../local-node.ts'
import { eventLine } from '../../output/event-line.ts'
import { ordered, type SortKey, sortKeys } from './order.ts'
import { snapshotText } from './screen.ts'
import { type TopSample, toSnapshot } from './snapshot.ts'

interface Flags extends ViewFlags {
  readonly interval: string
  readonly sort: SortKey
}

export function configureTop(command: Command, context: CliContext): void {
  command
    .option('--interval <duration>', 'time between two refreshes (ms, s, m), 200ms to 1m', '1s')
    .addOption(new Option('--sort <by>', 'column to sort by').choices(sortKeys).default('name'))
    .option('-w, --watch', 'if the output is not a terminal: keep printing views')
    .option('--json', 'print JSON; with --watch one object a line')
  addHelp(addNodeOptions(command), {
    notes: `Keys: q quits, left and right choose the column to sort by, r reverses the order, up and down scroll, space pauses. Elsewhere than on a terminal it prints one snapshot. Rates are those of the local node over one interval.`,
    examples: [
      'rdb top',
      'rdb top --sort cpu --interval 500ms',
      'rdb top | head -20',
      'rdb top --json --watch | jq -c .rates',
    ],
  })
  command.action((flags: Flags) => top(flags, context))
}

async function top(flags: Flags, context: CliContext): Promise<void> {
  const intervalMs = durationFlag('--interval', flags.interval, { minMs: 200, maxMs: 60_000 })
  const dataDir = await findDataDir(flags, context)
  const look = async (signal: AbortSignal): Promise<TopSample> => {
    const node = new LocalNode(context, dataDir, signal)
    const [status, members] = await Promise.all([node.ask('status'), node.ask('members')])
    return { status, members, atWallMs: context.wallMs(), atMs: context.nowMs() }
  }
  if (!context.stdin.isTerminal || !context.stdout.isTerminal || flags.json === true)
    return await interruptible(context, (signal) =>
      print(() => look(signal), { intervalMs, flags, signal }, context),
    )
  const { runTerminalView } = await import('./terminal-view.ts')
  async function* events(signal: AbortSignal): AsyncGenerator<string, void, void> {
    const node = new LocalNode(context, dataDir, signal)
    // The screen cuts lines to its width, which would break colour codes.
    for await (const event of node.stream('events', { snapshot: false }))
      yield eventLine(event, { style: (_style, text) => text })
  }
  await runTerminalView(context, { look, events }, { intervalMs, sort: flags.sort })
}

/** Prints one view, or with `--watch` one after the other. Rates need two samples. */
async function print(
  look: () => Promise<TopSample>,
  {
    intervalMs,
    flags,
    signal,
  }: { readonly intervalMs: number; readonly flags: Flags; readonly signal: AbortSignal },
  { stdout }: CliContext,
): Promise<void> {
  const isWatched = flags.watch === true
  let before = await look()
  do {
    await delay(intervalMs, undefined, { signal })
    const sample = await look()
    const snapshot = toSnapshot(sample, before)
    const nodes = ordered(snapshot.nodes, { key: flags.sort, isReversed: false })
    before = sample
    await stdout.write(
      flags.json === true
        ? jsonText({ ...snapshot, nodes }, flags)
        : `${snapshotText(snapshot, nodes, stdout)}${isWatched ? '\n' : ''}`,
    )
  } while (isWatched)
}
