/** Opens the engine that packs the history: in a process of its own, which ends when it is idle. */
import { join } from 'node:path'
import { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import type { NodeInspection } from '../../inspection.ts'
import { HISTORY_FOLDER } from './columns.ts'
import { HistoryPacker } from './history-packer.ts'

/** Users cannot give a database this name, so it never conflicts. */
const DATABASE = 'reedbase history'
/** Enough to sort the largest file of the history. */
const MEMORY_BYTES_MAX = 512 * 2 ** 20

export function createHistoryPacker({
  dataDir,
  clock,
  log,
  engineProcesses: processes,
  onClose,
}: Pick<
  NodeInspection,
  'dataDir' | 'clock' | 'log' | 'engineProcesses' | 'onClose'
>): HistoryPacker {
  const engine = new RemoteEngine(
    {
      database: DATABASE,
      role: 'replica',
      isReadOnly: true,
      // An infinite size gives the engine a process of its own.
      bytes: Infinity,
      options: () => ({
        database: DATABASE,
        path: ':memory:',
        role: 'replica',
        memoryLimitBytes: MEMORY_BYTES_MAX,
        threads: 1,
        tempDir: null,
        concurrentQueriesMax: 1,
        memory: { statements: [], files: [], folders: [join(dataDir, HISTORY_FOLDER)] },
      }),
    },
    { clock, processes },
  )
  const stop = new AbortController()
  const packer = new HistoryPacker({
    dataDir,
    clock,
    log,
    run: (sql) => engine.define([{ sql }], stop.signal),
  })
  onClose('history packing', () => {
    packer.stop()
    stop.abort()
  })
  return packer
}
