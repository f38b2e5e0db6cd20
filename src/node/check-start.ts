/**
 * Checks whether a node would start, with the same functions that the start calls. Opens no port
 * and changes nothing, so it can run while the node is running.
 */
import { MeshError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { checkFileOwners } from '../databases/local/configured-files.ts'
import { entriesOf, type DatabaseOptions } from '../databases/options.ts'
import { loadPrimaryMemories } from '../databases/writer/primaries-file.ts'
import { inspectDatabasePath } from '../engines/duckdb/database-path.ts'
import { isUrl } from '../engines/postgres/connections/connection-target.ts'
import { loadIdentity } from '../mesh/identity.ts'
import { loadPeerLists } from '../mesh/membership/access/peer-lists-file.ts'
import { LOCAL_TARGET } from '../mesh/membership/joining/options.ts'
import { checkInvitation } from '../mesh/membership/joining/target.ts'
import { isInvitation } from '../mesh/membership/joining/wire/invitation.ts'
import { loadKeyring } from '../mesh/membership/keys/keyring-file.ts'
import { loadMemberSnapshot } from '../mesh/membership/snapshot/member-snapshot.ts'
import { checkExposure, reachableUdp } from '../mesh/transport/sockets.ts'
import { loadProtection } from '../servers/http/protection/protection.ts'
import { loadPostgresTls } from '../servers/postgres/protection.ts'
import { checkSocketFolder } from '../servers/postgres/unix-socket.ts'
import { checkNotDisplaced } from '../mesh/membership/displacement.ts'
import { checkComplete, peerIdIn } from './backup/folder-check.ts'
import type { NodeOptions } from './config/options.ts'

export interface StartProblem {
  readonly area: 'http' | 'postgres' | 'databases' | 'data folder' | 'ports' | 'reachability'
  /** Whether the problem stops the node from starting or a database from answering. */
  readonly isRefusal: boolean
  readonly text: string
  /** The next step; null for a warning whose text includes it. */
  readonly nextStep: string | null
}

interface Check {
  readonly area: StartProblem['area']
  readonly run: (log: Log) => Promise<unknown>
}

/** @param connects whether to connect to the PostgreSQL servers, as a start does */
export async function checkStart(
  options: NodeOptions,
  { connects }: { readonly connects: boolean },
): Promise<readonly StartProblem[]> {
  const { dataDir } = options
  const checks: readonly Check[] = [
    { area: 'http', run: (log) => checkHttp(options, log) },
    { area: 'postgres', run: (log) => checkPostgres(options, log) },
    ...entriesOf(options).map((database): Check => ({
      area: 'databases',
      run: (log) => checkDatabase(database, { log, connects }),
    })),
    { area: 'databases', run: () => checkFileOwners(options) },
    { area: 'data folder', run: () => loadIdentity(dataDir) },
    { area: 'data folder', run: () => checkFiles(dataDir) },
    { area: 'data folder', run: (log) => loadPrimaryMemories(dataDir, log) },
    { area: 'data folder', run: (log) => loadMemberSnapshot(dataDir, { log }) },
    { area: 'ports', run: () => checkListen(options) },
    { area: 'reachability', run: () => reachableUdp(options, options.listen) },
    { area: 'reachability', run: () => checkJoin(options) },
  ]
  return (await Promise.all(checks.map(problemsOf))).flat()
}

async function problemsOf({ area, run }: Check): Promise<readonly StartProblem[]> {
  const warnings: StartProblem[] = []
  try {
    await run(warningsTo((text) => warnings.push({ area, isRefusal: false, text, nextStep: null })))
    return warnings
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    const { message: text, nextStep } = error
    return [...warnings, { area, isRefusal: true, text, nextStep }]
  }
}

async function checkFiles(dataDir: string): Promise<void> {
  checkComplete(dataDir)
  // A damaged key has a check of its own.
  const peerId = await peerIdIn(dataDir).catch(() => null)
  if (peerId !== null) await checkNotDisplaced(dataDir, peerId)
  await loadPeerLists(dataDir)
}

async function checkHttp({ http, dataDir }: NodeOptions, log: Log): Promise<void> {
  if (http.listen !== 'off') await loadProtection(http, { dataDir, log })
}

async function checkPostgres(options: NodeOptions, log: Log): Promise<void> {
  const { listen, socketDir } = options.postgres
  if (listen !== 'off') await loadPostgresTls(options, log)
  if (socketDir !== null) await checkSocketFolder(socketDir)
}

async function checkDatabase(
  { name, path, role, follow }: DatabaseOptions,
  { log, connects }: { readonly log: Log; readonly connects: boolean },
): Promise<void> {
  if (follow !== undefined) return
  if (!isUrl(path)) {
    await inspectDatabasePath(name, path, role)
    return
  }
  if (!connects) return
  const { openUrl } = await import('../engines/postgres/open-postgres.ts')
  const engine = await openUrl({ database: name, url: path, drainMs: 0, clock: systemClock, log })
  try {
    const refusal = engine.refusal?.() ?? null
    if (refusal !== null) throw refusal
  } finally {
    await engine.close()
  }
}

async function checkListen(options: NodeOptions): Promise<void> {
  const { join } = options
  const bringsKeys = join !== null && (join === LOCAL_TARGET || isInvitation(join))
  if (!bringsKeys) checkExposure(options, await keyCountIn(options.dataDir))
}

/** Counts the keys. A damaged keyring passes here: the check of the data folder reports it. */
async function keyCountIn(dataDir: string): Promise<number> {
  return await loadKeyring(dataDir).then(
    ({ keys }) => keys.length,
    () => Infinity,
  )
}

function checkJoin({ join, cluster }: NodeOptions): Promise<void> {
  if (join !== null && isInvitation(join)) checkInvitation(join, cluster)
  return Promise.resolve()
}

function warningsTo(handleWarning: (text: string) => void): Log {
  const log: Log = {
    debug: () => undefined,
    info: () => undefined,
    warn: (_fields, message) => {
      handleWarning(message)
    },
    error: (_fields, message) => {
      handleWarning(message)
    },
    child: () => log,
  }
  return log
}
