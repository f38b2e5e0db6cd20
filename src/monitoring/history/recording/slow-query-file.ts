/**
 * Records slow queries across restarts, one line of JSON each, in a file that is rotated when it is
 * full. Slow queries are few, and a failing disk loses only their records.
 */
import { parseFields } from '../../../base/json-fields.ts'
import { join } from 'node:path'
import { type TableFileSystem, tableFileSystem } from './csv-table.ts'
import { isMissing } from '../../../base/files/atomic-write.ts'
import type { NodeInspection } from '../../inspection.ts'
import { SLOW_QUERIES_MAX } from '../../../queries/log/slow-queries.ts'
import type { SlowQueryView } from '../../../queries/log/views.ts'

/** Paths relative to the data folder. */
export const SLOW_QUERIES_FILE = 'slow-queries.jsonl'
const EARLIER_SLOW_QUERIES_FILE = 'slow-queries.1.jsonl'
/** Both files together hold at least the queries that a node shows. */
export const FILE_BYTES_MAX = 8 << 20
/** Lines that wait for a slow disk; further ones are dropped. */
const WAITING_MAX = 100

export interface SlowQueryFileDeps {
  readonly inspection: Pick<
    NodeInspection,
    'dataDir' | 'log' | 'observe' | 'onClose' | 'restoreSlowQueries'
  >
  readonly files?: TableFileSystem
  readonly bytesMax?: number
}

/** Restores the queries of earlier runs and appends those of this one. Never rejects. */
export async function recordSlowQueries({
  inspection: { dataDir, log, observe, onClose, restoreSlowQueries },
  files = tableFileSystem,
  bytesMax = FILE_BYTES_MAX,
}: SlowQueryFileDeps): Promise<void> {
  const path = join(dataDir, SLOW_QUERIES_FILE)
  const earlierPath = join(dataDir, EARLIER_SLOW_QUERIES_FILE)
  let waiting: string[] = []
  let hasFailed = false
  const attempt = async (what: string, work: () => Promise<void>): Promise<void> => {
    try {
      await work()
      hasFailed = false
    } catch (error) {
      if (!hasFailed) log.warn({ err: error }, `could not ${what} ${path}`)
      hasFailed = true
    }
  }
  const append = async (): Promise<void> => {
    const lines = waiting.join('')
    waiting = []
    if (lines === '') return
    const file = await files.open(path, 'a', 0o600)
    let bytes: number
    try {
      // A newline first, because a crash may have left half a line.
      await file.appendFile(`\n${lines}`)
      bytes = (await file.stat()).size
    } finally {
      await file.close()
    }
    if (bytes >= bytesMax) await files.rename(path, earlierPath)
  }

  // Observes first, so that no query is lost while the files are read.
  let writing = Promise.resolve()
  const stopObserving = observe({
    handleSlowQuery: (query) => {
      if (waiting.length >= WAITING_MAX) return
      waiting.push(`${JSON.stringify(query)}\n`)
      if (waiting.length === 1) writing = writing.then(() => attempt('write', append))
    },
  })
  onClose('slow queries', async () => {
    stopObserving()
    await writing
  })
  const read = attempt('read', async () => {
    const texts = [await textOf(earlierPath, files), await textOf(path, files)]
    restoreSlowQueries(texts.flatMap(queriesOf).slice(-SLOW_QUERIES_MAX))
  })
  writing = read
  await read
}

async function textOf(path: string, files: TableFileSystem): Promise<string> {
  try {
    const file = await files.open(path, 'r')
    try {
      return await file.readFile('utf8')
    } finally {
      await file.close()
    }
  } catch (error) {
    if (isMissing(error)) return ''
    throw error
  }
}

/** Skips damaged lines. */
function queriesOf(text: string): SlowQueryView[] {
  return text
    .split('\n')
    .slice(-2 * SLOW_QUERIES_MAX)
    .flatMap((line) => {
      // A line may be empty, or cut off by a crash.
      const query: Partial<SlowQueryView> = parseFields(line)
      const { startedWallMs, database, sql } = query
      const isWhole = typeof database === 'string' && typeof sql === 'string'
      return isWhole && typeof startedWallMs === 'number' ? [query as SlowQueryView] : []
    })
}
