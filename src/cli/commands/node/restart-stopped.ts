/** `rdb restart` for a node that has stopped or crashed: starts it as it last ran. */
import { MeshError } from '../../../base/errors.ts'
import { isDataFolderLocked } from '../../../base/files/data-folder.ts'
import { readRuntimeFile } from '../../../base/local/runtime-file.ts'
import { type FlagChange, withChange } from '../../../node/config/start-flags.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { jsonText } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { lastStart } from '../../node-process/last-start.ts'
import { argsOf, nodeLogName } from '../../node-process/start-file.ts'
import { startInBackground } from './measurement.ts'
import { startFlagsOf } from './start.ts'

interface StoppedFlags {
  readonly upgrade?: true
  readonly json?: true
  readonly change: FlagChange | null
}

/** Whether a command has started a node on the data folder, and none runs there now. */
export async function isStopped(node: LocalNode): Promise<boolean> {
  const { dataDir } = node
  if ((await isDataFolderLocked(dataDir)) || (await readStartFile(dataDir)) === null) return false
  // The lock does not show a node in another container, or one in the middle of a restart.
  return await node.onlineOrOffline(
    () => node.ask('status').then(() => false),
    () => Promise.resolve(true),
  )
}

/** @throws MeshError ERR_CANNOT_RESTART, ERR_OPTION_INVALID, ERR_START_FAILED */
export async function startStopped(
  node: LocalNode,
  { upgrade, json, change }: StoppedFlags,
  context: CliContext,
): Promise<void> {
  const { dataDir } = node
  if ((await readStartFile(dataDir))?.isService === true)
    throw new MeshError('ERR_CANNOT_RESTART', `the stopped node on ${dataDir} belongs to systemd`, {
      nextStep: 'Start its unit with systemctl start.',
    })
  if (upgrade === true)
    throw new MeshError('ERR_CANNOT_RESTART', 'a stopped node cannot run its upgrade command', {
      nextStep: 'Run rdb restart without --upgrade first.',
    })
  const wanted = change ?? { flags: {}, unset: [] }
  const last = await lastStart(dataDir, context.env, [
    ...Object.keys(wanted.flags),
    ...wanted.unset,
  ])
  const saved = startFlagsOf(last.args, 'the last start')
  const { flags, env, cwd } = withChange({ ...last, flags: saved }, wanted)
  const startedMs = context.nowMs()
  await startInBackground(node, { args: argsOf(flags, { withSecrets: true }), env, cwd }, context)
  const tookMs = Math.round(context.nowMs() - startedMs)
  for (const { name, problem } of (await node.ask('status')).databases)
    if (problem)
      await context.stderr.write(
        `warning: ${name}: ${problem.reason}\n  next: ${problem.nextStep}\n`,
      )
  const { name, pid, version, build = null } = await readRuntimeFile(dataDir)
  await context.stdout.write(
    json === true
      ? jsonText({ name, pid, version, build, dataDir, tookMs })
      : `${name} was stopped, and now runs in the background (process ${pid}, log ${dataDir}/${nodeLogName}).\n`,
  )
}
