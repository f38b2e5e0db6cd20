/** Chooses the local node for a caller who names no data folder. */
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { type RunningNode, runningNodes } from './running-nodes.ts'
import { MeshError } from '../errors.ts'

export const defaultDataDir = '.reedbase'
const nodesShownMax = 20

/**
 * Returns `.reedbase` in the current folder if it exists, otherwise the data folder of the node
 * that runs for this user.
 * @param name The name of the node, if the caller gives one.
 * @throws MeshError ERR_SEVERAL_NODES, ERR_NO_NODE if no running node has the name
 */
export async function chooseDataDir(cwd: string, name?: string): Promise<string> {
  const own = resolve(cwd, defaultDataDir)
  if (name !== undefined) return chooseByName(await runningNodes(), name)
  const hasOwn = existsSync(own)
  // Further nodes that were started here have chosen `.reedbase-2` and so on.
  if (hasOwn && !existsSync(`${own}-2`)) return own
  const running = await runningNodes()
  const found = hasOwn ? running.filter(isStartedIn(realpathSync(cwd))) : running
  const [first, second] = found
  if (second === undefined) return first?.dataDir ?? own
  if (found.some(({ dataDir }) => hasOwn && dataDir === realpathSync(own))) return own
  throw new MeshError('ERR_SEVERAL_NODES', `several nodes run for this user: ${listNodes(found)}`, {
    nextStep: `Choose one, as with --node ${second.runtime.name}, or in a program with connect({ node: '${second.runtime.name}' }).`,
  })
}

function chooseByName(running: readonly RunningNode[], name: string): string {
  const [first, second, ...others] = running.filter(({ runtime }) => runtime.name === name)
  if (first === undefined)
    throw new MeshError(
      'ERR_NO_NODE',
      running.length === 0
        ? `no node runs for this user, so none has the name ${name}`
        : `no running node of this user has the name ${name}; there is ${listNodes(running)}`,
      running.length === 0 ? {} : { nextStep: 'Correct the name, or start the node.' },
    )
  if (second === undefined) return first.dataDir
  throw new MeshError(
    'ERR_SEVERAL_NODES',
    `several running nodes have the name ${name}: ${listNodes([first, second, ...others])}`,
    { nextStep: `Choose one by its folder: --data-dir ${second.dataDir}` },
  )
}

function isStartedIn(folder: string): (node: RunningNode) => boolean {
  return ({ dataDir }) =>
    /^\.reedbase(-\d+)?$/.test(basename(dataDir)) && dirname(dataDir) === folder
}

/** Adds the nodes that run on other data folders to an error about a missing one. */
export async function withRunningNodes(error: MeshError): Promise<MeshError> {
  const running = await runningNodes()
  const [first] = running
  if (first === undefined) return error
  return new MeshError('ERR_NO_NODE', `${error.message} Running elsewhere: ${listNodes(running)}`, {
    nextStep: `Choose a node, as with --node ${first.runtime.name}, or start one here with rdb start.`,
    details: error.details,
    cause: error,
  })
}

function listNodes(nodes: readonly RunningNode[]): string {
  const shown = nodes
    .slice(0, nodesShownMax)
    .map(({ runtime, dataDir }) => `${runtime.name} (${dataDir})`)
  const others = nodes.length - shown.length
  return `${shown.join(', ')}${others === 0 ? '' : ` and ${others} more`}`
}
