/**
 * Tells whether a source's data comes from the state that a follower holds. Numbers alone cannot: a
 * source that was restored from a backup counts on, and overtakes its followers in time.
 *
 * So the source keeps a history of its runs. At each start it notes where its file stands, before
 * it opens it. A follower that had got further than that holds commits that are now lost.
 */
import type { WalPosition, StateVersion } from './state.ts'

/** A writable DuckDB file, as it is found on disk. */
export interface Origin {
  /** With the tag of an export, since copying one over the file keeps the inode. */
  readonly inode: string
  /** The random name that DuckDB has given the database. Files in older formats have none. */
  readonly databaseId?: string | undefined
  /** The hash of its headers. */
  readonly head: string
  readonly mark: WalPosition
}

export interface EndedRun {
  readonly run: string
  /** No state of the run has a higher sequence number. */
  readonly sequence: number
  /** The file's mark when the next run began; null if that run has another file. */
  readonly mark: WalPosition | null
}

export interface History {
  readonly identity: string
  readonly epoch: number
  readonly run: string
  /** No state has a higher sequence number. */
  readonly reserved: number
  /** The oldest first. */
  readonly ended: readonly EndedRun[]
  readonly origin: Origin | null
  /**
   * Coordination may have a record of the writer, which must be asked before any write. False: it
   * has none, nor one of another database with this name. Absent: nobody has asked.
   */
  readonly isAgreed?: boolean | undefined
  /** A state that has all commits of the file. Saved only while no engine has the file open. */
  readonly completeAt?: Pick<StateVersion, 'run' | 'sequence'> | undefined
}

export const RELATIONS = [
  'follows',
  'other-database',
  'older-epoch',
  'replaced',
  'rewound',
] as const

/** How a source stands to the state of a follower. */
export type Relation = (typeof RELATIONS)[number]

const RUNS_MAX = 1_000

export function firstRun(identity: string, run: string, origin: Origin | null): History {
  return { identity, epoch: 1, run, reserved: 0, ended: [], origin }
}

/** Another file in the place of the known one has none of its history, unless it is a true copy. */
export function nextRun(history: History, run: string, origin: Origin | null): History {
  const known = history.origin
  const isSameFile =
    known?.head === origin?.head ||
    (known?.inode === origin?.inode && !isOtherDatabase(known, origin))
  const last = { run: history.run, sequence: history.reserved, mark: origin?.mark ?? null }
  const ended = isSameFile ? [...history.ended, last].slice(-RUNS_MAX) : []
  const { completeAt: _completeAt, ...kept } = history
  return { ...kept, run, ended, origin }
}

/** Whether the file was replaced or has gone back since it was seen last, within a run. */
export function isBreak(before: Origin | null, after: Origin | null): boolean {
  if (before === null || after === null) return false
  return before.inode !== after.inode || isBehind(after.mark, before.mark)
}

/** Whether a file is another than the known one, or an earlier version of it. */
export function isOtherFile(known: Origin | null, found: Origin): boolean {
  if (known === null || known.head === found.head) return false
  return (
    isOtherDatabase(known, found) ||
    known.inode !== found.inode ||
    found.mark.checkpoints <= known.mark.checkpoints
  )
}

/** Whether two files began as one database, and neither is a later export of it. */
export function areCopies(
  one: Pick<Origin, 'inode' | 'databaseId'> | undefined,
  other: Origin | null,
): boolean {
  if (one?.databaseId === undefined || one.databaseId !== other?.databaseId) return false
  return exportTagIn(one) === exportTagIn(other)
}

/** Returns an empty text for a file that is no export. */
export function exportTagIn(origin: Pick<Origin, 'inode'> | undefined): string {
  return origin?.inode.split(' ')[1] ?? ''
}

function isOtherDatabase(known: Origin | null, found: Origin | null): boolean {
  return known?.databaseId !== undefined && known.databaseId !== found?.databaseId
}

export function relationTo(held: StateVersion, history: History): Relation {
  if (held.identity !== history.identity) return 'other-database'
  if (held.epoch > history.epoch) return 'older-epoch'
  if (held.sequence > history.reserved) return 'rewound'
  if (held.run === history.run) return 'follows'
  const index = history.ended.findIndex(({ run }) => run === held.run)
  const end = history.ended[index]
  if (end === undefined) return 'replaced'
  // The file may have gone back after any later run, too.
  let reached = held.mark
  for (const { mark } of history.ended.slice(index)) {
    if (mark !== null && reached !== null && isBehind(mark, reached)) return 'rewound'
    // After a handover another file has all commits, and its first mark stands for them.
    reached = mark === null ? null : (reached ?? mark)
  }
  return held.sequence > end.sequence ? 'rewound' : 'follows'
}

export function isBehind(mark: WalPosition, other: WalPosition): boolean {
  return mark.checkpoints === other.checkpoints
    ? mark.logBytes < other.logBytes
    : mark.checkpoints < other.checkpoints
}
