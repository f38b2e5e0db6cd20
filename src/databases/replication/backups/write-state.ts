/** Writes a state as a file or folder that stands on its own. It appears whole or not at all. */
import { existsSync } from 'node:fs'
import { chmod, link, rename } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { syncFolder } from '../../../base/files/atomic-write.ts'
import { UNFINISHED_ENDING, withDraftFolder } from '../../../base/files/draft-folder.ts'
import { isDiskFull } from '../../../base/files/full-disk.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { pathError } from '../../../engines/duckdb/database-path.ts'
import { copyDatabase } from '../../../engines/duckdb/file/copy-database.ts'
import { fileInTheWay, logPathOf } from '../../../engines/duckdb/file/log-file.ts'
import { type BlockPlace, bytesOf, type Description, type State } from '../core/state.ts'
import { tagExport } from '../export-tag.ts'
import { followError } from '../follow-error.ts'
import type { Progress } from '../follower/follower.ts'
import { Slot } from '../follower/slot.ts'
import { withFile } from '../hashes.ts'
import type { FetchBlock } from '../transfer/fetcher.ts'

/** Returns a state and the way to its blocks. `missed` are those that the last one lacked. */
export type NextState = (
  missed: readonly BlockPlace[],
) => Promise<{ readonly state: State; readonly fetch: FetchBlock }>

export interface WriteOptions {
  readonly database: string
  readonly path: string
  /** Moves the log of a DuckDB file into it. */
  readonly checkpoint: (path: string) => Promise<void>
  /** Rewrites a DuckDB file without its deleted rows. */
  readonly compact?: (path: string) => Promise<void>
  readonly onProgress: (progress: Progress) => void
  readonly signal: AbortSignal
}

/** A database that is ready in a temporary folder. */
interface Draft {
  readonly kind: Description['kind']
  readonly root: string
  readonly files: readonly string[]
  readonly state?: State
}

/** Each round keeps the blocks of the one before, so few are needed while writes go on. */
const ROUNDS_MAX = 30
const SYNCED_AT_ONCE = 8

/** @throws MeshError ERR_DATABASE_PATH, ERR_FOLLOW, ERR_FORBIDDEN */
export async function writeState(next: NextState, options: WriteOptions): Promise<State> {
  const { state } = await writeWhole(options, async (draft) => {
    const { state, slot } = await build(next, draft, options)
    const { kind, root } = slot.layout
    const files = [...slot.files.keys()].map((file) => slot.pathOf(file))
    return { state, kind, root: slot.pathOf(root), files }
  })
  return state
}

/**
 * Writes a DuckDB file from its own files, for the times at which no state of it can be taken.
 * @throws MeshError ERR_DATABASE_PATH; `otherwise` if the file keeps changing
 */
export async function writeCopy(
  from: string,
  options: WriteOptions,
  otherwise: MeshError,
): Promise<void> {
  await writeWhole(options, async (draft) => {
    // The log may use the name of the catalogue, which is that of the file up to its first dot.
    const root = join(draft, basename(from) + UNFINISHED_ENDING)
    if (!(await copyDatabase(from, root, options.signal))) throw otherwise
    return { kind: 'duckdb', root, files: [root] }
  })
}

async function writeWhole<Made extends Draft>(
  options: WriteOptions,
  make: (folder: string) => Promise<Made>,
): Promise<Made> {
  const { database, path } = options
  checkFree(options)
  try {
    return await withDraftFolder(path, async (draft) => {
      const made = await make(draft)
      await place(made, options)
      return made
    })
  } catch (error) {
    if (error instanceof MeshError || options.signal.aborted) throw error
    throw pathError(
      database,
      `${path} cannot be written: ${errorMessage(error)}`,
      isDiskFull(error)
        ? 'Free some space on its disk, or choose another.'
        : 'Check that its folder exists, and that the node may write there.',
      path,
    )
  }
}

async function place({ kind, root, files, state }: Draft, options: WriteOptions): Promise<void> {
  const { path, checkpoint } = options
  // A slot leaves its files read-only.
  await inParallel(files, SYNCED_AT_ONCE, (file) => chmod(file, 0o600))
  if (kind === 'duckdb' && existsSync(logPathOf(root))) {
    await checkpoint(root)
    await tagExport(root, state?.digest)
  }
  if (kind === 'duckdb' && options.compact !== undefined) {
    await options.compact(root)
    await tagExport(root, state?.digest)
  }
  await inParallel(kind === 'duckdb' ? [root] : files, SYNCED_AT_ONCE, (file) =>
    withFile(file, 'r', (handle) => handle.sync()),
  )
  checkFree(options)
  // Unlike `rename`, `link` never replaces a file. Some file systems lack it.
  if (kind === 'folder') await rename(root, path)
  else
    await link(root, path).catch(() => {
      checkFree(options)
      return rename(root, path)
    })
  await syncFolder(dirname(path))
}

async function build(
  next: NextState,
  draft: string,
  { database, onProgress, signal }: WriteOptions,
): Promise<{ readonly state: State; readonly slot: Slot }> {
  let slot: Slot | null = null
  let missed: readonly BlockPlace[] = []
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const { state, fetch } = await next(missed)
    const progress = { doneBytes: 0, totalBytes: bytesOf(state.files) }
    const onBytes = (bytes: number): void => {
      progress.doneBytes += bytes
      onProgress(progress)
    }
    // Each name in a state begins with its root, which the draft marks as unfinished.
    const { kind, root } = state.description
    const marked = root + UNFINISHED_ENDING
    const files = new Map(
      [...state.files].map(([file, entry]) => [marked + file.slice(root.length), entry]),
    )
    const unmarked = <Place extends BlockPlace>(block: Place): Place => ({
      ...block,
      file: root + block.file.slice(marked.length),
    })
    slot ??= new Slot(draft, { kind, root: marked })
    const fetchMarked: FetchBlock = (block) => fetch(unmarked(block))
    missed = (await slot.build(files, { beside: null, fetch: fetchMarked, onBytes, signal })).map(
      unmarked,
    )
    if (missed.length === 0) return { state, slot }
  }
  throw followError(
    `${database} changes faster than it can be copied, or its files are damaged`,
    `Check it with rdb db:verify ${database}, or try again when it is written less.`,
  )
}

function checkFree({ database, path }: WriteOptions): void {
  const taken = fileInTheWay(path)
  if (taken === null) return
  const problem = taken.startsWith(path)
    ? `${taken} exists already, and is never overwritten.`
    : `DuckDB would take ${path} for the log of ${taken}.`
  throw pathError(database, problem, 'Give another path, or move it away.', path)
}
