/** Rebuilds the last start of a node from its data folder. */
import { existsSync } from 'node:fs'
import { MeshError } from '../../base/errors.ts'
import { OPTION_TABLE } from '../../node/config/table.ts'
import { readStartFile } from '../../node/restarts/start-file.ts'
import type { DetachedStart } from './daemon.ts'
import { savedVariables } from './start-file.ts'

/**
 * Returns the command line, working directory and environment of the last start.
 * @param env supplies the secrets, and the variables that are not saved
 * @param replaced keys of the options that the caller sets or unsets itself
 * @throws MeshError ERR_NO_NODE if no command has started a node, ERR_OPTION_INVALID if a value
 * that was not saved is missing, ERR_CANNOT_RESTART if the working directory is gone
 */
export async function lastStart(
  dataDir: string,
  env: DetachedStart['env'],
  replaced: readonly string[] = [],
): Promise<Pick<DetachedStart, 'args' | 'env' | 'cwd'>> {
  const last = await readStartFile(dataDir)
  if (last === null)
    throw new MeshError('ERR_NO_NODE', `no rdb command has started a node on ${dataDir}`, {
      nextStep: 'Start one with rdb start. A node inside a program restarts with it.',
    })
  const given = OPTION_TABLE.filter(({ key }) => replaced.includes(key)).map((option) => option.env)
  const needed = last.withheld.filter((name) => !given.includes(variableOf(name)))
  const missing = needed.filter((name) => env[variableOf(name)] === undefined)
  if (missing.length > 0)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${missing.join(', ')} of the last start was not saved, because it may hold a secret`,
      {
        nextStep: `Set ${variableOf(missing[0] ?? '')} for this command, or put the value into the configuration file.`,
      },
    )
  if (!existsSync(last.cwd))
    throw new MeshError('ERR_CANNOT_RESTART', `the node last ran in ${last.cwd}, which is gone`, {
      nextStep: `Create or mount that folder, or run rdb start --data-dir ${dataDir} with the options of the node.`,
    })
  // A variable such as PGPORT in the caller's shell must not lead the node to another server.
  const settled = last.isEnvComplete === true ? savedVariables : []
  const others = Object.entries(env).filter(
    ([name]) => !name.startsWith('REEDBASE_') && !settled.includes(name),
  )
  const withheld = needed.map(variableOf).map((name) => [name, env[name]] as const)
  return {
    args: last.args.filter((arg) => !arg.startsWith('--data-dir=')),
    env: { ...Object.fromEntries(others), ...last.env, ...Object.fromEntries(withheld) },
    cwd: last.cwd,
  }
}

/** The environment variable of a flag. A variable is returned unchanged. */
function variableOf(name: string): string {
  return OPTION_TABLE.find(({ flag }) => flag === name)?.env ?? name
}
