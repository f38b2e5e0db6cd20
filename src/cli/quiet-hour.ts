/** `--when quiet`: a command waits for the hour that history shows to be quietest. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { formatDuration } from '../base/core/duration-text.ts'
import { MeshError } from '../base/errors.ts'
import type { CliContext } from './context.ts'
import type { LocalNode } from './local-node.ts'
import { formatMoment, listed } from './output/format.ts'

const HOUR_MS = 3_600_000
/** The wall clock is read this often, because timers stand still while a host sleeps. */
const CHECK_MS = 60_000
const NAMES_SHOWN = 5
const ROUNDS_MAX = 4

export interface WhenFlags {
  readonly when?: 'now' | 'quiet'
}

export function addWhenOption(command: Command): void {
  const help = 'quiet: wait for the hour of the day that history shows to be quietest'
  command.addOption(new Option('--when <time>', help).choices(['now', 'quiet']))
}

/**
 * Returns in the quietest hour of the nodes, or of those that serve the database.
 * @throws MeshError ERR_NO_QUIET_HOUR
 */
export async function untilQuietHour(
  node: LocalNode,
  of: { readonly nodes: readonly string[] | null; readonly database: string | null },
  { stderr, wallMs }: Pick<CliContext, 'stderr' | 'wallMs'>,
): Promise<void> {
  let view = await node.ask('quiet-hour', of)
  for (let round = 1; view.isPartial && round < ROUNDS_MAX; round++)
    view = await node.ask('quiet-hour', of)
  const { hour, daysMin, nodes, isPartial } = view
  const used = nodes.filter(({ problem }) => problem === null).map(({ name }) => name)
  const others = nodes.flatMap(({ name, problem }) =>
    problem === null ? [] : `${name} (${problem})`,
  )
  const leftOut = others.length === 0 ? '' : `. Left out: ${listed(others, NAMES_SHOWN)}`
  if (hour === null && isPartial)
    throw new MeshError('ERR_NO_QUIET_HOUR', `the history did not arrive in time${leftOut}`, {
      nextStep: 'Run the command again in a moment.',
    })
  if (hour === null)
    throw new MeshError('ERR_NO_QUIET_HOUR', `too little history to tell a quiet hour${leftOut}`, {
      nextStep: `Run the command without --when quiet at a time of your choice, or again when the nodes have recorded ${daysMin} days.`,
    })
  const { fromWallMs, cpuPercent, dayCpuPercent, quietDays, days } = hour
  const moment = formatMoment(fromWallMs)
  const why = `CPU ${Math.round(cpuPercent)}% against ${Math.round(dayCpuPercent)}% over the day, and clearly below the day's mean on ${quietDays} of ${days} days`
  const at = `at ${listed(used, NAMES_SHOWN)}`
  if (!hour.isReliable)
    throw new MeshError(
      'ERR_NO_QUIET_HOUR',
      `no hour is reliably quieter than the others ${at}. The lowest, from ${moment.slice(-5)}, had ${why}${leftOut}`,
    )
  const waitMs = fromWallMs - wallMs()
  const plan =
    waitMs <= 0
      ? 'That hour is running, so it starts now.'
      : `Waiting ${formatDuration(waitMs)}, until ${moment} local time. Keep this command running: nothing starts if you press Ctrl-C or close the terminal.`
  await stderr.write(
    `The quietest hour ${at} begins at ${moment.slice(-5)}: ${why}${leftOut}.\n${plan}\n`,
  )
  try {
    for (let leftMs = waitMs; leftMs > 0; leftMs = fromWallMs - wallMs())
      await sleep(Math.min(CHECK_MS, leftMs), undefined, { signal: node.signal })
    node.signal.throwIfAborted()
  } catch (error) {
    await stderr.write('\nNothing was started.\n')
    throw error
  }
  if (wallMs() >= fromWallMs + HOUR_MS)
    throw new MeshError(
      'ERR_NO_QUIET_HOUR',
      'the quiet hour passed while this command was suspended',
      {
        nextStep: 'Run the command again, on a host that does not sleep.',
      },
    )
}
