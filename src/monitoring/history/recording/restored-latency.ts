/**
 * Restores the last day of round trips from the files of earlier runs, so that `rdb db:latency`
 * survives a restart. It reads minute aggregates, which are few and cover all samples. This runs in
 * the background, block by block, latest file first, up to a limit. Missing or damaged data only
 * leave gaps.
 */
import { join } from 'node:path'
import { isMissing } from '../../../base/files/atomic-write.ts'
import { type TableFileSystem, tableFileSystem } from './csv-table.ts'
import { HISTORY_MS_MAX } from '../../../mesh/latency/core/history.ts'
import { dayOf } from '../core/retention.ts'
import type { NodeInspection } from '../../inspection.ts'
import type { EarlierMinute } from '../../../mesh/latency/latency-service.ts'
import { columnNames, HISTORY_FOLDER, TABLE_FILES } from './columns.ts'
import { readHistoryName } from './history-names.ts'

/** Read limit, enough for one day of 250 peers. Beyond it, only the latest rows are read. */
const RESTORED_BYTES_MAX = 32 << 20
const BLOCK_BYTES = 64 << 10
/** Longer lines are skipped. */
const LINE_BYTES_MAX = 1 << 10
const NEWLINE = 0x0a
const columns = columnNames(TABLE_FILES.latency.aggregates)
const [peerAt = 0, wallAt = 0, countAt = 0, minAt = 0, meanAt = 0, maxAt = 0] = [
  'peer_id',
  'timestamp',
  'count',
  'min_ms',
  'mean_ms',
  'max_ms',
].map((name) => columns.indexOf(name))

export interface RestoredLatencyDeps {
  readonly inspection: Pick<
    NodeInspection,
    'clock' | 'log' | 'dataDir' | 'onClose' | 'restoreLatency'
  >
  readonly files?: TableFileSystem
  readonly bytesMax?: number
}

interface LatencyFile {
  readonly path: string
  /** Size at the start of the node; later rows belong to this run. */
  readonly bytes: number
}

/** Resolves when everything readable is restored or the node stops. Never rejects. */
export async function restoreLatency({
  inspection: { clock, log, dataDir, onClose, restoreLatency: restore },
  files = tableFileSystem,
  bytesMax = RESTORED_BYTES_MAX,
}: RestoredLatencyDeps): Promise<void> {
  const stop = new AbortController()
  onClose('latency of earlier runs', () => stop.abort())
  let bytesLeft = bytesMax
  try {
    for (const { path, bytes } of await latencyFiles(join(dataDir, HISTORY_FOLDER), {
      firstDay: dayOf(clock.wallMs() - HISTORY_MS_MAX),
      files,
    })) {
      const start = Math.max(0, bytes - bytesLeft)
      bytesLeft -= bytes - start
      try {
        for await (const text of wholeLines(path, {
          start,
          end: bytes,
          files,
          signal: stop.signal,
        }))
          restore(await minutesOf(text))
      } catch (error) {
        if (stop.signal.aborted) return
        log.warn(
          { err: error, path },
          'could not read a history file; rdb db:latency will have a gap',
        )
      }
    }
  } catch (error) {
    log.warn({ err: error }, 'could not read the history; rdb db:latency starts empty')
  }
}

/** Lists the CSV files of latency aggregates from `firstDay` on, latest first. */
async function latencyFiles(
  folder: string,
  { firstDay, files }: { readonly firstDay: number; readonly files: TableFileSystem },
): Promise<LatencyFile[]> {
  let names: string[]
  try {
    names = await files.readdir(folder)
  } catch (error) {
    if (isMissing(error)) return []
    throw error
  }
  const read = names.flatMap((name) => {
    const found = readHistoryName(name)
    return found?.table === 'latency' &&
      found.resolution === '1m' &&
      found.isPacked !== true &&
      found.day >= firstDay
      ? [{ ...found, path: join(folder, name) }]
      : []
  })
  // Part 1 is the current file; full files got ascending numbers.
  const age = (part: number): number => (part === 1 ? Infinity : part)
  read.sort((a, b) => b.day - a.day || age(b.part) - age(a.part))
  return await Promise.all(
    read.map(async ({ path }) => ({ path, bytes: await sizeOf(path, files) })),
  )
}

/** Returns 0 for a file that was deleted meanwhile. */
async function sizeOf(path: string, files: TableFileSystem): Promise<number> {
  try {
    return (await files.stat(path)).size
  } catch (error) {
    if (isMissing(error)) return 0
    throw error
  }
}

async function* wholeLines(
  path: string,
  {
    start,
    end,
    files,
    signal,
  }: {
    readonly start: number
    readonly end: number
    readonly files: TableFileSystem
    readonly signal: AbortSignal
  },
): AsyncGenerator<string> {
  if (start >= end) return
  const file = await files.open(path, 'r')
  try {
    let rest: Buffer = Buffer.alloc(0)
    // After a start within a file, or an overlong line, skip to the next whole line.
    let isInLine = start > 0
    for await (const block of file.createReadStream({
      start,
      end: end - 1,
      highWaterMark: BLOCK_BYTES,
      autoClose: false,
      signal,
    }) as AsyncIterable<Buffer>) {
      const bytes = Buffer.concat([rest, block])
      const from = isInLine ? bytes.indexOf(NEWLINE) + 1 : 0
      const to = bytes.lastIndexOf(NEWLINE) + 1
      if (to > from) yield bytes.toString('utf8', from, to)
      isInLine = (isInLine && to === 0) || bytes.length - to > LINE_BYTES_MAX
      rest = isInLine ? Buffer.alloc(0) : bytes.subarray(to)
    }
  } finally {
    await file.close()
  }
}

/** Skips lines that are not rows, such as the header. */
async function minutesOf(text: string): Promise<EarlierMinute[]> {
  const { parse } = await import('csv-parse/sync')
  const rows: string[][] = parse(text, {
    relax_column_count: true,
    relax_quotes: true,
    skip_records_with_error: true,
  })
  return rows.flatMap((row) => {
    const figure = (at: number): number =>
      row[at] === undefined || row[at] === '' ? Number.NaN : Number(row[at])
    const minute = {
      peerId: row[peerAt] ?? '',
      wallMs: Date.parse(row[wallAt] ?? ''),
      samples: figure(countAt),
      minMs: figure(minAt),
      meanMs: figure(meanAt),
      maxMs: figure(maxAt),
    }
    return row.length === columns.length && minute.peerId !== '' ? [minute] : []
  })
}
