/** `rdb restart`: restarts the local node, or all nodes one after the other. */
import { RESTART_WAITS } from '../../../node/restarts/core/plan.ts'
import type { Command } from 'commander'
import { anySignal } from '../../../base/any-signal.ts'
import type { ArgumentsOf } from '../../../base/control/methods.ts'
import { MeshError } from '../../../base/errors.ts'
import type { ControlMethods } from '../../../node/control/methods.ts'
import type { RestartStep } from '../../../node/restarts/views.ts'
import { jsonText, nodeCommand, type ViewFlags } from '../../command.ts'
import { type CliContext, Exit } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted } from '../../output/format.ts'
import { warnOfPackages } from '../../output/start-warnings.ts'
import { addWhenOption, untilQuietHour, type WhenFlags } from '../../quiet-hour.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import type { FlagChange } from '../../../node/config/start-flags.ts'
import { addChangeOptions, flagChangeOf } from './restart-flags.ts'
import { followRestart, restartText } from './restart-progress.ts'
import { watchdogSignal } from '../../../base/process/watchdog.ts'
import { findRunningOrStopped, isStopped, startStopped } from './restart-stopped.ts'

const KEYS_NOTE =
  "note: A restart does not pass on this shell's AWS_* variables. To change them for an archive, stop the node and start it again.\n"

interface RestartFlags extends ViewFlags, WhenFlags {
  readonly all?: true
  readonly nodes?: string
  readonly pause?: string
  readonly timeout?: string
  readonly upgrade?: true
  readonly status?: true
  readonly cancel?: true
}

export function configureRestart(command: Command, context: CliContext): void {
  command
    .option('--all', 'restart every node of the mesh, one at a time')
    .option('--nodes <names>', 'restart these nodes, one at a time, with commas between them')
    .option(
      '--pause <duration>',
      `time between the return of a node and the next restart (default ${formatDuration(RESTART_WAITS.pauseMs)})`,
    )
    .option(
      '--timeout <duration>',
      `how long a node may be away (default ${formatDuration(RESTART_WAITS.awayMs)})`,
    )
    .option('--upgrade', 'each node first runs the upgradeCommand of its own configuration')
    .option('--status', 'show the last restart of several nodes')
    .option('--cancel', 'restart no further node')
    .option('--json', 'print JSON')
  addWhenOption(command)
  addChangeOptions(command)
  nodeCommand(command, context, {
    notes: `Without --all or --nodes it restarts the local node, in the way in which it was started. Commands and library clients on its host wait for it, and other nodes read from other copies meanwhile. Its PostgreSQL and HTTP clients are disconnected, and refused for some seconds. To keep the PostgreSQL port open, run two nodes with --postgres-share-port. Any option of rdb start changes that option, for this restart and later ones; a repeatable one replaces its whole list. The node keeps running if it would not start with them. A node that has stopped or crashed starts in the background, with the options and the working directory of its last start; --node finds it by its name.\nSeveral nodes restart one after the other, replicas before primaries: each lets its running queries finish, and must be back with all its databases before the next. The first that stays away ends the restart. It needs a coordination group (rdb coordination:init), and goes on without this command: Ctrl-C only stops the display. Exits with 0 only if all of them were restarted.\nWith --when quiet, this command itself waits for the quietest hour of these nodes. Until then, Ctrl-C or closing the terminal starts nothing.`,
    examples: [
      'rdb restart',
      'rdb restart --cpu-threshold 70 --unset rack',
      'rdb restart --all --pause 30s',
      'rdb restart --all --when quiet',
      'rdb restart --nodes db1,db2 --upgrade',
      'rdb restart --status --json',
    ],
    findFolder: findRunningOrStopped,
    run: async (node, flags: RestartFlags) => {
      const change = flagChangeOf(command, context.cwd)
      checkFlags(flags, change)
      if (flags.status === true) return await showStatus(node, flags, context)
      if (flags.cancel === true) return await cancel(node, flags, context)
      const isRolling = flags.all === true || flags.nodes !== undefined
      await warnOfPackages(context)
      if (!isRolling && (await isStopped(node)))
        return await startStopped(node, { ...flags, change }, context)
      if (flags.when === 'quiet') {
        const { nodes } = orderOf(flags)
        // Fails now, and not after the wait, if there is no coordination group.
        if (isRolling) await node.ask('restart-status')
        await untilQuietHour(node, { nodes: isRolling ? nodes : [], database: null }, context)
      }
      if (context.env['AWS_ACCESS_KEY_ID'] !== undefined) await context.stderr.write(KEYS_NOTE)
      await withInterruptNote(node, context, async () => {
        if (isRolling) await restartNodes(node, flags, context)
        else await restartHere(node, { ...flags, change }, context)
      })
    },
  })
}

/** @throws MeshError ERR_OPTION_INVALID */
function checkFlags(
  { all, nodes, pause, status, cancel: isCancel, upgrade, when }: RestartFlags,
  change: FlagChange | null,
): void {
  const chosen = [
    ...(all === true ? ['--all'] : []),
    ...(nodes === undefined ? [] : ['--nodes']),
    ...(status === true ? ['--status'] : []),
    ...(isCancel === true ? ['--cancel'] : []),
  ]
  if (chosen.length > 1)
    throw new MeshError('ERR_OPTION_INVALID', `${chosen.join(' and ')} exclude each other`, {
      nextStep: 'Leave one of them out.',
    })
  const [only = ''] = chosen
  if (change !== null && only !== '')
    throw new MeshError('ERR_OPTION_INVALID', `${only} takes no options of rdb start`, {
      nextStep:
        'Run rdb restart with them on each host, or use rdb settings:set with --everywhere.',
    })
  if (pause !== undefined && !['--all', '--nodes'].includes(only))
    throw new MeshError('ERR_OPTION_INVALID', '--pause is the time between two nodes', {
      nextStep: 'Add --all or --nodes, or leave it out.',
    })
  if (when !== undefined && ['--status', '--cancel'].includes(only))
    throw new MeshError('ERR_OPTION_INVALID', `${only} starts no restart`, {
      nextStep: 'Leave out --when.',
    })
  if (upgrade === true && ['--status', '--cancel'].includes(only))
    throw new MeshError('ERR_OPTION_INVALID', `${only} upgrades nothing`, {
      nextStep: 'Leave out --upgrade.',
    })
}

/** Runs `work`. On Ctrl-C, notes that the restart continues without this command. */
async function withInterruptNote(
  node: LocalNode,
  { stderr }: CliContext,
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work()
  } catch (error) {
    if (node.signal.aborted)
      await stderr.write('\nThe restart goes on. rdb restart --status shows it.\n')
    throw error
  }
}

async function restartHere(
  node: LocalNode,
  { upgrade, timeout, json, change }: RestartFlags & { readonly change: FlagChange | null },
  { modules, stdout, wallMs }: CliContext,
): Promise<void> {
  const awayMs = timeout === undefined ? RESTART_WAITS.awayMs : durationFlag('--timeout', timeout)
  const write = async (text: string): Promise<void> => {
    if (json !== true) await stdout.write(text)
  }
  const { untilRestarted } = await modules.control()
  let stopping: Extract<RestartStep, { kind: 'stopping' }> | null = null
  const request = { upgrade: upgrade === true }
  const steps =
    change === null
      ? node.stream('restart', request)
      : node.stream('restart-changed', { ...request, change })
  for await (const step of steps) {
    if (step.kind === 'upgrading') await write('Running the upgrade command…\n')
    else {
      stopping = step
      break
    }
  }
  if (stopping === null)
    throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
  const { name, inFlight, drainMs, startedWallMs } = stopping
  const running =
    inFlight === 0 ? '' : ` after ${counted(inFlight, 'running query', 'running queries')}`
  await write(`Restarting ${name}${running}…`)
  const stoppedWallMs = wallMs()
  const limitMs = Math.ceil(drainMs + awayMs)
  const watchdog = watchdogSignal({ pid: stopping.pid, limitMs })
  const late = timeout === undefined ? watchdog.signal : AbortSignal.timeout(limitMs)
  try {
    const {
      pid,
      version,
      build = null,
    } = await untilRestarted(node.dataDir, startedWallMs, anySignal([node.signal, late]))
    const tookMs = Math.round(wallMs() - stoppedWallMs)
    const built = build === null ? '' : `, build ${build}`
    await write(` back after ${formatDuration(tookMs)}, version ${version}${built}.\n`)
    if (json === true)
      await stdout.write(jsonText({ name, pid, version, build, dataDir: node.dataDir, tookMs }))
  } catch (error) {
    await write('\n')
    if (!late.aborted || node.signal.aborted) throw error
    throw new MeshError('ERR_START_FAILED', `${name} is not back yet`, {
      nextStep: 'Read its log; rdb restart starts it again if its process has ended.',
      cause: error,
    })
  } finally {
    watchdog.cancel()
  }
}

/** @throws MeshError ERR_OPTION_INVALID */
function orderOf({
  nodes,
  pause,
  timeout,
  upgrade,
}: RestartFlags): ArgumentsOf<ControlMethods['restart-nodes']>[0] {
  return {
    nodes: nodes === undefined ? null : nodes.split(',').map((name) => name.trim()),
    pauseMs:
      pause === undefined ? RESTART_WAITS.pauseMs : durationFlag('--pause', pause, { minMs: 0 }),
    awayMsMax: timeout === undefined ? RESTART_WAITS.awayMs : durationFlag('--timeout', timeout),
    upgrade: upgrade === true,
  }
}

async function restartNodes(
  node: LocalNode,
  flags: RestartFlags,
  context: CliContext,
): Promise<void> {
  const { json } = flags
  const view = await node.ask('restart-nodes', orderOf(flags))
  const last = await followRestart(node, view, { isSilent: json === true }, context)
  if (json === true) await context.stdout.write(jsonText(last))
  if (last.outcome === 'done') return
  if (last.outcome !== 'stopped') throw new Exit(3)
  const failed = last.nodes.find(({ state }) => state === 'failed')
  const waiting = last.nodes.filter(({ state }) => state === 'waiting').map(({ name }) => name)
  const rest =
    waiting.length === 0
      ? ''
      : ` Then restart the others: rdb restart --nodes ${waiting.join(',')}${last.upgrade ? ' --upgrade' : ''}`
  throw new MeshError(
    'ERR_RESTART_STOPPED',
    `the restart stopped at ${failed?.name ?? 'a node'}: ${failed?.problem ?? ''}`,
    { nextStep: `Read the log of that node, and start it if it is down.${rest}` },
  )
}

async function showStatus(
  node: LocalNode,
  { json }: RestartFlags,
  { stdout, wallMs }: CliContext,
): Promise<void> {
  const view = await node.ask('restart-status')
  if (json === true) await stdout.write(jsonText(view))
  else if (view === null) await stdout.write('No rolling restart has been run.\n')
  else await stdout.write(restartText(view, stdout, wallMs()))
}

async function cancel(
  node: LocalNode,
  { json }: RestartFlags,
  { stdout }: CliContext,
): Promise<void> {
  const view = await node.ask('restart-cancel')
  const restarting = view.nodes.find(({ state }) => state === 'restarting')
  const left = view.nodes.filter(({ state }) => state === 'waiting').map(({ name }) => name)
  const facts = [
    'Cancelled.',
    ...(restarting === undefined ? [] : [`${restarting.name} is restarting and comes back.`]),
    ...(left.length === 0 ? [] : [`Left as they are: ${left.join(', ')}.`]),
  ]
  await stdout.write(json === true ? jsonText(view) : `${facts.join(' ')}\n`)
}
