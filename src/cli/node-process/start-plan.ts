/** Chooses what the user of `rdb start` left out: names of databases, data folder and node name. */
import { existsSync, statSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { isDataFolderLocked } from '../../base/files/data-folder.ts'
import { runningNodes } from '../../base/local/running-nodes.ts'
import { readRuntimeFile } from '../../base/local/runtime-file.ts'
import { readStartFile, type StartFile } from '../../node/restarts/start-file.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import { MeshError } from '../../base/errors.ts'
import { hostName } from '../../mesh/membership/options.ts'
import { loadMemberSnapshot } from '../../mesh/membership/snapshot/member-snapshot.ts'
import { loadNodeConfiguration } from '../../node/config/options.ts'
import { CONFIG_ENV } from '../../node/config/table.ts'
import { databaseNameForm } from '../../base/name-forms.ts'
import type { CliContext } from '../context.ts'
import { argsOf } from './start-file.ts'

/** Maximum number of nodes started in one working directory without --data-dir. */
const foldersMax = 100

type Flags = Readonly<Record<string, unknown>>

export interface StartPlan {
  /** The flags by option key, including the chosen databases and data folder. */
  readonly flags: Flags
  /** The name of the node, unless an option gives one. It stays with the data folder. */
  readonly defaultName: string
  /** Choices that differ from the defaults, with their reasons, for the log. */
  readonly notes: readonly string[]
}

/**
 * @param sources the arguments of `rdb start`: paths, URLs or name=path
 * @throws MeshError ERR_OPTION_INVALID; ERR_DATA_DIR_LOCKED if the same command runs already
 */
export async function planStart(
  given: Flags,
  sources: readonly string[],
  { cwd, env }: Pick<CliContext, 'cwd' | 'env'>,
): Promise<StartPlan> {
  const named = (given['databases'] as readonly string[] | undefined) ?? []
  const databases = [...named, ...sources.map((source) => databaseOf(source, cwd))]
  const flags = databases.length === 0 ? given : { ...given, databases }
  const isFolderNamed =
    given['dataDir'] !== undefined ||
    given['config'] !== undefined ||
    env['REEDBASE_DATA_DIR'] !== undefined ||
    env[CONFIG_ENV] !== undefined
  if (isFolderNamed) {
    const path = given['dataDir'] ?? env['REEDBASE_DATA_DIR']
    const dataDir =
      path === undefined
        ? loadNodeConfiguration({ flags, env, cwd }).options.dataDir
        : resolve(cwd, String(path))
    return { flags, defaultName: await chooseName(dataDir), notes: [] }
  }
  const folder = await chooseFolder(flags, cwd)
  const dataDir = resolve(cwd, folder)
  return {
    flags: folder === '.reedbase' ? flags : { ...flags, dataDir: folder },
    defaultName: await chooseName(dataDir),
    notes:
      folder === '.reedbase'
        ? []
        : [`This node keeps its state in ${folder}, because .reedbase belongs to another one`],
  }
}

/** Turns `./data` into `data=./data`. Settings may follow after a comma, as in `--db`. */
function databaseOf(source: string, cwd: string): string {
  if (/^(?:[A-Za-z_][\w-]*|\*)=/.test(source)) return source
  const name = isUrl(source) ? nameOfUrl(source) : nameOfPath(source.split(',')[0] ?? '', cwd)
  if (!databaseNameForm.test(name))
    throw new MeshError('ERR_OPTION_INVALID', `${source} gives no name for its database`, {
      nextStep: `Put one in front: rdb start NAME=${source}`,
    })
  return `${name}=${source}`
}

/** Uses a pattern, because the URL class cannot parse a URL with several hosts. */
function nameOfUrl(url: string): string {
  return cleanName(/^[a-z]+:\/\/[^/?]*\/(.*?)(?:\?|[&;,]password=|$)/i.exec(url)?.[1] ?? '')
}

function nameOfPath(path: string, cwd: string): string {
  const absolute = resolve(cwd, path)
  const name = basename(absolute)
  const isFolder = statSync(absolute, { throwIfNoEntry: false })?.isDirectory() === true
  return cleanName(isFolder ? name : name.replace(/(?<=.)\..*/s, ''))
}

function cleanName(text: string): string {
  return text
    .replaceAll(/[^A-Za-z0-9_-]/g, '_')
    .replace(/^(?=[0-9-])/, '_')
    .slice(0, 63)
}

/**
 * Returns `.reedbase`, or `.reedbase-2` and so on while another node uses it. Databases return to
 * the folder of their last start, so that a node keeps its identity in whatever order nodes start.
 */
async function chooseFolder(flags: Flags, cwd: string): Promise<string> {
  const args = argsOf(flags)
  let free: string | null = null
  for (let number = 1; number <= foldersMax; number++) {
    const folder = number === 1 ? '.reedbase' : `.reedbase-${number}`
    const path = resolve(cwd, folder)
    if (!existsSync(path)) return free ?? folder
    const last = await readStartFile(path)
    if (await isDataFolderLocked(path)) {
      if (last !== null && last.cwd === cwd && isSameList(ownArgs(last), args))
        throw await alreadyRunning(path)
    } else if (
      databasesOf({ args }).length > 0 &&
      isSameList(databasesOf(last), databasesOf({ args }))
    )
      return folder
    else free ??= folder
  }
  if (free !== null) return free
  throw new MeshError('ERR_DATA_DIR_LOCKED', `${foldersMax} nodes run in ${cwd} already`)
}

/** Returns the arguments without --data-dir, which may have been chosen automatically. */
function ownArgs({ args }: Pick<StartFile, 'args'>): readonly string[] {
  return args.filter((arg) => !arg.startsWith('--data-dir='))
}

function databasesOf(start: Pick<StartFile, 'args'> | null): readonly string[] {
  return (start?.args ?? []).filter((arg) => /^--(?:db|follow)=/.test(arg))
}

function isSameList(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((item, index) => item === other[index])
}

async function alreadyRunning(dataDir: string): Promise<MeshError> {
  const { name, pid } = await readRuntimeFile(dataDir).catch(() => ({ name: null, pid: null }))
  return new MeshError(
    'ERR_DATA_DIR_LOCKED',
    name === null
      ? `the same command is starting or stopping a node on ${dataDir}`
      : `this node is already running: ${name}, process ${pid}`,
    {
      nextStep:
        'See it with rdb status, stop it with rdb stop, or start another one with --data-dir PATH.',
      details: { path: dataDir, ...(pid === null ? {} : { pid, name }) },
    },
  )
}

/**
 * Returns the name that the data folder has, or the host's name with a number if that is in use.
 * Only a name that was chosen in this way yields to another running node.
 */
async function chooseName(dataDir: string): Promise<string> {
  const taken = new Set(
    (await runningNodes())
      .filter((node) => node.dataDir !== dataDir)
      .map(({ runtime }) => runtime.name),
  )
  const last = await readStartFile(dataDir).catch(() => null)
  const host = hostName()
  // The node itself warns of a damaged file when it starts.
  const snapshot = await loadMemberSnapshot(dataDir, { log: { warn: () => undefined } })
  const kept = snapshot?.name ?? last?.defaultName
  const wasChosen = kept === host || kept?.replace(/-\d+$/, '') === host.slice(0, 58)
  if (kept !== undefined && !(wasChosen && taken.has(kept))) return kept
  let name = host
  for (let number = 2; taken.has(name); number++) name = `${host.slice(0, 58)}-${number}`
  return name
}
