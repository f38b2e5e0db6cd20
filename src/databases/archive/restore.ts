/** Finds a state in an archive, and writes it as a file. It needs no node. */
import { formatBytes } from '../../base/byte-text.ts'
import { type WriteOptions, writeState } from '../replication/backups/write-state.ts'
import { archiveError, DamagedObject } from './archive-error.ts'
import { ArchivedHistory, COVERED_MS, keptNumbers, type Manifest } from './history.ts'
import type { ObjectStore } from './stores/object-store.ts'

export interface Wanted {
  /** The id of a history, or the name of a database. */
  readonly history?: string | undefined
  /** Absent: the newest state. */
  readonly wallMs?: number | undefined
}

export interface RestoredView {
  readonly path: string
  readonly history: string
  readonly state: number
  /** The file has no commit after this time. */
  readonly wallMs: number
  /** The last time at which the primary reported to the archive. */
  readonly archivedUntilMs: number
  readonly bytes: number
}

/** The state that one history has for a moment, or else the nearest moments that it has. */
interface Finding {
  readonly history: ArchivedHistory
  readonly archivedUntilMs: number
  readonly manifest: Manifest | null
  readonly nearestMs: readonly number[]
}

/** @throws MeshError ERR_ARCHIVE, ERR_DATABASE_PATH */
export async function restore(
  store: ObjectStore,
  wanted: Wanted,
  options: Omit<WriteOptions, 'database'>,
): Promise<RestoredView> {
  const { history, manifest, archivedUntilMs } = await choose(store, wanted)
  const { state, names } = await history.contents(manifest)
  await writeState(
    () => Promise.resolve({ state, fetch: ({ hash }) => history.block(names.get(hash) as string) }),
    { ...options, database: history.database },
  )
  const { number, wallMs } = manifest
  return {
    path: options.path,
    history: history.id,
    state: number,
    wallMs,
    archivedUntilMs,
    bytes: sizeOf(manifest),
  }
}

/** @throws MeshError ERR_ARCHIVE if there is none */
export async function historiesIn(store: ObjectStore, name?: string): Promise<ArchivedHistory[]> {
  const histories = await ArchivedHistory.list(store, name === undefined ? '' : `${name}.`)
  if (histories.length > 0) return histories
  throw archiveError(
    `${store.url} has no archive${name === undefined ? '' : ` of ${name}`}`,
    'Give the URL that the database has as its setting archive.',
  )
}

/** Never guesses between histories: the latest may be an empty replacement of the lost database. */
async function choose(
  store: ObjectStore,
  wanted: Wanted,
): Promise<Finding & { manifest: Manifest }> {
  const histories = await historiesIn(store, wanted.history)
  const databases = new Set(histories.map(({ database }) => database))
  if (databases.size > 1)
    throw archiveError(
      `${store.url} has several databases: ${[...databases].join(', ')}`,
      'Choose one with --history.',
    )
  const findings: Finding[] = []
  for (const history of histories) findings.push(await find(history, wanted.wallMs))
  const found = findings.flatMap(({ manifest, ...rest }) => (manifest ? { ...rest, manifest } : []))
  if (found.length > 1) {
    const choices = found.map(
      ({ history, manifest, archivedUntilMs }) =>
        `${history.id} (${formatBytes(sizeOf(manifest))}, until ${timeText(archivedUntilMs)})`,
    )
    throw archiveError(
      `${store.url} has several histories: ${choices.join(', ')}`,
      'Choose one with --history.',
    )
  }
  if (found[0] !== undefined) return found[0]
  const nearest = findings.flatMap(({ nearestMs }) => nearestMs.map(timeText)).sort()
  if (wanted.wallMs === undefined || nearest.length === 0)
    throw archiveError(`${store.url} has no whole state yet`, 'rdb status at the primary says why.')
  const endMs = Math.max(...findings.flatMap((one) => [one.archivedUntilMs, ...one.nearestMs]))
  throw archiveError(
    `${store.url} does not cover ${timeText(wanted.wallMs)}`,
    `Restore a moment near it: ${nearest.map((time) => `--at ${time}`).join(' or ')}. The archive ends at ${timeText(endMs)}.`,
  )
}

async function find(history: ArchivedHistory, wallMs: number | undefined): Promise<Finding> {
  const { number: newest, currentMs } = await history.head()
  const none = { history, archivedUntilMs: currentMs, manifest: null, nearestMs: [] }
  if (newest === 0) return none
  if (wallMs === undefined) return { ...none, manifest: await history.manifest(newest) }
  const numbers = keptNumbers(await history.retention(), newest)
  const { before, after } = await statesAround(history, numbers, wallMs)
  const later = after === undefined ? [] : [after.wallMs]
  if (before === undefined) return { ...none, nearestMs: later }
  const knownMs = Math.max(before.wallMs, after ? (after.gapSinceMs ?? Infinity) : currentMs)
  return wallMs <= knownMs + COVERED_MS
    ? { ...none, manifest: before }
    : { ...none, nearestMs: [knownMs, ...later] }
}

/** A damaged state fails the search only if it may be one of the two. */
async function statesAround(
  history: ArchivedHistory,
  numbers: readonly number[],
  wallMs: number,
): Promise<{ before?: Manifest; after?: Manifest }> {
  const found: { before?: Manifest; after?: Manifest } = {}
  const damaged = new Map<number, DamagedObject>()
  for (let open = numbers; open.length > 0;) {
    const middle = open.length >> 1
    const number = open[middle] as number
    try {
      const manifest = await history.manifest(number)
      if (manifest.wallMs <= wallMs) [found.before, open] = [manifest, open.slice(middle + 1)]
      else [found.after, open] = [manifest, open.slice(0, middle)]
    } catch (error) {
      if (!(error instanceof DamagedObject)) throw error
      damaged.set(number, error)
      open = open.toSpliced(middle, 1)
    }
  }
  for (const [number, error] of damaged)
    if (number > (found.before?.number ?? 0) && number < (found.after?.number ?? Infinity))
      throw error
  return found
}

function sizeOf({ files }: Manifest): number {
  return files.reduce((sum, { size }) => sum + size, 0)
}

function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString()
}
