/** `rdb stop`, `rdb leave` and `rdb db:measure:stop`: stops the local node gracefully. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { anySignal } from '../../../base/any-signal.ts'
import { MeshError } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import type { LeavingView } from '../../../node/restarts/views.ts'
import { type Help, jsonText, nodeCommand, type NodeFlags, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { watchdogSignal } from '../../../base/process/watchdog.ts'

/** Time to notify the mesh and to close databases, beyond the --drain of running queries. */
const closingMs = 20_000
/** Interval for polling the number of queries that a stopping node still runs. */
const progressMs = 500

export interface LeaveFlags extends NodeFlags {
  readonly timeout?: string
}

const notes = `A primary with failover=auto first hands its writes to a follower. The node announces that it leaves, lets running queries finish within its --drain, closes its databases and exits.`

export function configureStop(command: Command, context: CliContext): void {
  stopCommand(command, context, {
    notes: `${notes} The command returns when the node has released its data folder.\nrdb leave and rdb db:measure:stop are other names for it.`,
    examples: ['rdb stop', 'rdb stop --node paris-a', 'rdb stop --timeout 2m --json'],
  })
}

export function configureLeave(command: Command, context: CliContext): void {
  stopCommand(command, context, { notes, examples: ['rdb leave', 'rdb leave --timeout 2m'] })
}

export function configureMeasureStop(command: Command, context: CliContext): void {
  command.argument('[database]', 'accepted like in the other commands, but all databases stop')
  stopCommand(command, context, {
    notes: `${notes}\nTo stop serving one database, run rdb db:unregister.`,
    examples: ['rdb db:measure:stop', 'rdb db:measure:stop --timeout 2m'],
  })
}

function stopCommand(command: Command, context: CliContext, help: Help): void {
  nodeCommand(addTimeoutOption(command).option('--json', 'print JSON'), context, {
    ...help,
    run: async (node, flags: LeaveFlags & ViewFlags) => {
      if (flags.json !== true) {
        await stopNode(node, flags, context)
        return
      }
      const stdout = { ...context.stdout, write: () => Promise.resolve() }
      const startedMs = context.nowMs()
      const { name, pid, inFlight } = await stopNode(node, flags, { ...context, stdout })
      const tookMs = Math.round(context.nowMs() - startedMs)
      const view = { name, pid, dataDir: node.dataDir, finishedQueries: inFlight, tookMs }
      await context.stdout.write(jsonText(view))
    },
  })
}

export function addTimeoutOption(command: Command): Command {
  return command.option(
    '--timeout <duration>',
    `how long to wait for the node to exit (default: its --drain and ${formatDuration(closingMs)})`,
  )
}

/**
 * Resolves when the node has released its data folder.
 * @throws MeshError ERR_NO_NODE, ERR_LEAVE_TIMEOUT
 */
export async function stopNode(
  node: LocalNode,
  { timeout }: LeaveFlags,
  { stdout, modules }: Pick<CliContext, 'stdout' | 'modules'>,
): Promise<LeavingView> {
  const givenMs = timeout === undefined ? null : durationFlag('--timeout', timeout)
  const view = await node.ask('leave')
  const { name, pid, inFlight, drainMs } = view
  const running =
    inFlight === 0
      ? ''
      : ` after ${counted(inFlight, 'running query', 'running queries')}, at most ${formatDuration(drainMs)}`
  await stdout.write(`Stopping ${name}${running}…`)
  const { untilGone } = await modules.control()
  const watchdog = watchdogSignal({ pid, limitMs: drainMs + closingMs })
  const waited = givenMs === null ? watchdog.signal : AbortSignal.timeout(Math.ceil(givenMs))
  const gone = new AbortController()
  if (inFlight > 0) background(showProgress(node, inFlight, { stdout, gone: gone.signal }))
  try {
    await untilGone(node, anySignal([node.signal, waited]))
  } catch (error) {
    await stdout.write('\n')
    if (!waited.aborted || node.signal.aborted) throw error
    throw new MeshError('ERR_LEAVE_TIMEOUT', `${name} (process ${pid}) is still stopping`, {
      nextStep: `Keep waiting with rdb stop --timeout 5m, or end the process: kill ${pid}`,
      details: { pid },
    })
  } finally {
    watchdog.cancel()
    gone.abort()
  }
  await stdout.write(' stopped.\n')
  return view
}

/** Writes how many queries are left each time that changes, while the node answers. */
async function showProgress(
  node: LocalNode,
  inFlight: number,
  { stdout, gone }: { readonly stdout: TextOutput; readonly gone: AbortSignal },
): Promise<void> {
  let shown = inFlight
  try {
    for (;;) {
      await delay(progressMs, undefined, { signal: gone })
      const { load } = await node.ask('status')
      gone.throwIfAborted()
      if (load.inFlight < shown) await stdout.write(` ${load.inFlight} left…`)
      shown = Math.min(shown, load.inFlight)
    }
  } catch {
    // The node has stopped, or closes its socket as one of the last steps.
  }
}
