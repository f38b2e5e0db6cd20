/** `rdb restart` for a node that has stopped or crashed: starts it as it last ran. */
import { existsSync, realpathSync } from 'node:fs'
import { MeshError } from '../../../base/errors.ts'
import { isDataFolderLocked } from '../../../base/files/data-folder.ts'
import { readRuntimeFile } from '../../../base/local/runtime-file.ts'
import { loadMemberSnapshot } from '../../../mesh/membership/snapshot/member-snapshot.ts'
import { type FlagChange, withChange } from '../../../node/config/start-flags.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { startedFolders } from '../../../node/restarts/started-nodes.ts'
import { dataDirOf, findDataDir, jsonText, type NodeFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'
import { lastStart } from '../../node-process/last-start.ts'
import { argsOf, nodeLogName } from '../../node-process/start-file.ts'
import { startInBackground } from './measurement.ts'
import { startFlagsOf } from './start.ts'
import { serverProblems } from '../../output/servers-text.ts'

interface StoppedFlags {
  readonly upgrade?: true
  readonly json?: true
  readonly change: FlagChange | null
}

type SearchContext = Parameters<typeof findDataDir>[1]

/**
 * Finds the data folder as other commands do, except that `--node` may name a stopped node.
 * @throws MeshError ERR_SEVERAL_NODES, ERR_NO_NODE, ERR_OPTION_INVALID
 */
export async function findRunningOrStopped(
  flags: NodeFlags,
  context: SearchContext,
): Promise<string> {
  try {
    return await findDataDir(flags, context)
  } catch (error) {
    const { node } = flags
    if (node === undefined || !(error instanceof MeshError) || error.code !== 'ERR_NO_NODE')
      throw error
    // The mesh shows a member as `name~suffix` while another one has its name.
    const found = await stoppedFolders(node.replace(/~.*/, ''), context)
    const [first, second] = found
    if (first === undefined)
      throw new MeshError('ERR_NO_NODE', `${error.message}. No stopped one is known by that name`, {
        nextStep: `Run this on the host of ${node} as its user, or give its folder with --data-dir. Start a service with systemctl start.`,
      })
    if (second === undefined) return first
    throw new MeshError(
      'ERR_SEVERAL_NODES',
      `several stopped nodes have the name ${node}: ${found.join(', ')}`,
      {
        nextStep: 'Choose one by its folder, with --data-dir instead of --node.',
      },
    )
  }
}

/** Lists the unused data folders whose node last ran under this name. */
async function stoppedFolders(name: string, context: SearchContext): Promise<string[]> {
  // The default folder may be unregistered, for example after a restore.
  const paths = [dataDirOf({}, context), ...(await startedFolders(context.env))]
  const folders = new Set(
    paths.filter((path) => existsSync(path)).map((path) => realpathSync(path)),
  )
  const found: string[] = []
  for (const folder of folders) {
    // The node itself warns of a damaged file when it starts.
    const snapshot = await loadMemberSnapshot(folder, { log: { warn: () => undefined } })
    if (snapshot?.name === name && !(await isDataFolderLocked(folder))) found.push(folder)
  }
  return found.sort()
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
  const { databases, listedServers } = await node.ask('status')
  for (const { name, problem } of [...databases, ...serverProblems(listedServers)])
    if (problem)
      await context.stderr.write(
        `warning: ${name}: ${problem.reason}\n  next: ${problem.nextStep}\n`,
      )
  const { name, pid, version, build = null } = await readRuntimeFile(dataDir)
  await context.stdout.write(
    json === true
      ? jsonText({ name, pid, version, build, dataDir, tookMs })
      : `${name} was not running, and now runs in the background (process ${pid}, log ${dataDir}/${nodeLogName}).\n`,
  )
}
