/** Checks the data folder: permissions, keys, and the node that uses it. */
import type { Stats } from 'node:fs'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isDataFolderLocked } from '../../../base/files/data-folder.ts'
import { listKeys, loadKeyring } from '../../../mesh/membership/keys/keyring-file.ts'
import { readRuntimeFile, type RuntimeFile } from '../../../base/local/runtime-file.ts'
import { readStartFile, type StartFile } from '../../../node/restarts/start-file.ts'
import { openToOthers } from '../../../base/process/platform.ts'
import { connectOnce } from '../../../base/streams/connect-once.ts'
import { MeshError } from '../../../base/errors.ts'
import { fetchedCopies, unmergedFiles } from '../../../databases/replication/copy-folders.ts'
import { counted } from '../../output/format.ts'
import { fail, type Finding, ok, warn } from './finding.ts'
import { shellWord } from '../../output/shell-word.ts'

const secretFiles = ['keyring', 'identity.key'] as const
const socketWaitMs = 2_000

export interface FolderState {
  readonly exists: boolean
  /** Whether a process uses the folder. */
  readonly isLocked: boolean
  /** The file that a node writes when it starts. It remains after a crash. */
  readonly runtime: RuntimeFile | null
  /** Whether the node accepts connections on its socket. */
  readonly isAnswering: boolean
  /** The options with which a command last started the node. */
  readonly lastStart: StartFile | null
  readonly findings: readonly Finding[]
}

export async function examineFolder(dataDir: string): Promise<FolderState> {
  const state: FolderState = {
    exists: false,
    isLocked: false,
    runtime: null,
    isAnswering: false,
    lastStart: null,
    findings: [],
  }
  const found = await stat(dataDir).catch((error: unknown) => error as NodeJS.ErrnoException)
  if (found instanceof Error) return { ...state, findings: [missingFinding(dataDir, found)] }
  if (!found.isDirectory())
    return {
      ...state,
      findings: [
        fail('data folder', `${dataDir} is not a folder`, 'Choose a folder with --data-dir.'),
      ],
    }
  const findings = modeFindings(dataDir, found)
  const lock = await readable('data folder', () => isDataFolderLocked(dataDir))
  if (lock.finding !== null)
    return { ...state, exists: true, findings: [...findings, lock.finding] }
  const runtime = await readable('data folder', () => readRuntimeFile(dataDir))
  const lastStart = await readable('data folder', () => readStartFile(dataDir))
  const node = {
    exists: true,
    isLocked: lock.value === true,
    runtime: runtime.value,
    isAnswering:
      runtime.value !== null &&
      (await connectOnce({ path: runtime.value.socketPath }, socketWaitMs)) === 'open',
    lastStart: lastStart.value,
  }
  return {
    ...node,
    findings: [
      ...findings,
      ...(await secretFindings(dataDir)),
      await keyringFinding(dataDir),
      runtime.finding,
      lastStart.finding,
      nodeFinding(dataDir, node),
    ].filter((finding) => finding !== null),
  }
}

/** Names the fetched files of databases that are not among the `served` ones. */
export async function leftCopyFindings(
  dataDir: string,
  served: readonly string[] | null,
): Promise<Finding[]> {
  if (served === null) return []
  // The check of the data folder reports one that cannot be read.
  const copies = await fetchedCopies(dataDir).catch(() => [])
  return copies
    .filter(({ database }) => !served.includes(database))
    .map(({ database, folder, isPrimary }) =>
      warn(
        'data folder',
        `${folder} holds ${isPrimary ? 'the primary' : 'fetched files'} of ${database}, which this node no longer follows`,
        `Serve it again with rdb db:follow ${database}, or delete it with rdb db:unfollow ${database}`,
      ),
    )
}

export function unmergedFindings(dataDir: string): Finding[] {
  return unmergedFiles(dataDir).map((path) =>
    warn(
      'data folder',
      `${path} may have commits that a takeover has left behind`,
      'Compare it with the database, write again what is missing, and delete it.',
    ),
  )
}

/** Turns an error into a finding. A missing node is no error here. */
async function readable<T>(
  area: string,
  read: () => Promise<T>,
): Promise<{ readonly value: T | null; readonly finding: Finding | null }> {
  try {
    return { value: await read(), finding: null }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    if (error.code === 'ERR_NO_NODE') return { value: null, finding: null }
    const text = error.message.replace(/\.$/, '')
    return { value: null, finding: fail(area, text, error.nextStep) }
  }
}

function missingFinding(dataDir: string, { code, message }: NodeJS.ErrnoException): Finding {
  return code === 'ENOENT'
    ? warn(
        'data folder',
        `${dataDir} does not exist yet`,
        `Create it with a cluster key: rdb keys:generate --data-dir ${shellWord(dataDir)}; or without one: rdb start`,
      )
    : fail(
        'data folder',
        `cannot read ${dataDir}: ${message}`,
        `Check its owner and permissions: ls -ld ${shellWord(dataDir)}`,
      )
}

function modeFindings(dataDir: string, { mode, uid }: Stats): Finding[] {
  const own = process.getuid?.()
  const isForeign = own !== undefined && own !== 0 && own !== uid
  const shown = octal(mode)
  return [
    ...(isForeign
      ? [
          fail(
            'data folder',
            `${dataDir} belongs to another user (${uid})`,
            `Run this command as that user, or: chown -R ${own} ${shellWord(dataDir)}`,
          ),
        ]
      : []),
    isPrivate(mode)
      ? ok('data folder', `${dataDir}, ${shown}`)
      : warn(
          'data folder',
          `other users can open ${dataDir} (${shown}) and control the node`,
          `chmod 700 ${shellWord(dataDir)}`,
        ),
  ]
}

async function secretFindings(dataDir: string): Promise<Finding[]> {
  const findings = await Promise.all(
    secretFiles.map(async (name) => {
      const path = join(dataDir, name)
      const found = await stat(path).catch(() => null)
      return found === null || isPrivate(found.mode)
        ? null
        : fail(
            'permissions',
            `other users can open ${path} (${octal(found.mode)})`,
            `Make sure that nobody copied or changed it, then: chmod 600 ${shellWord(path)}`,
          )
    }),
  )
  const open = findings.filter((finding) => finding !== null)
  return open.length > 0
    ? open
    : [ok('permissions', `only the owner can open the secrets in ${dataDir}`)]
}

async function keyringFinding(dataDir: string): Promise<Finding> {
  const { value, finding } = await readable('keys', async () =>
    listKeys(await loadKeyring(dataDir)),
  )
  if (finding !== null) return finding
  const keys = value ?? []
  const inUse = keys.find((key) => key.inUse)
  return inUse === undefined
    ? warn(
        'keys',
        'no cluster key: the node listens on loopback only, and meets only nodes without a key',
        `Create one: rdb keys:generate --data-dir ${shellWord(dataDir)}`,
      )
    : ok('keys', `${counted(keys.length, 'key')}, ${inUse.fingerprint} in use`)
}

function nodeFinding(
  dataDir: string,
  { isLocked, runtime, isAnswering, lastStart }: Omit<FolderState, 'findings'>,
): Finding {
  const command = lastStart === null ? 'rdb start' : 'rdb restart'
  const restart = `${command} --data-dir ${shellWord(dataDir)}`
  if (isAnswering && runtime !== null)
    return ok('node', `${runtime.name} is running as process ${runtime.pid}`)
  if (isLocked)
    return runtime === null
      ? fail(
          'node',
          `a process uses ${dataDir}, but does not answer`,
          'It may be starting. Run this command again in a moment.',
        )
      : fail(
          'node',
          `process ${runtime.pid} uses ${dataDir}, but does not answer`,
          `Check its state: ps -o stat,etime,args -p ${runtime.pid}; if it is stopped (T): kill -CONT ${runtime.pid}`,
        )
  if (runtime !== null)
    return warn(
      'node',
      `process ${runtime.pid} ended unexpectedly`,
      `Read the end of its log, then start it again: ${restart}`,
    )
  return warn('node', 'no node is running here, so checks that need one were skipped', restart)
}

function isPrivate(mode: number): boolean {
  return openToOthers(mode) === 0
}

function octal(mode: number): string {
  return `mode 0${(mode & 0o777).toString(8)}`
}
