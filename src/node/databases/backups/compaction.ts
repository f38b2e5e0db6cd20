/** Lets an export leave out the space of dropped data. */
import { stat } from 'node:fs/promises'
import type { WriteOptions } from '../../../databases/replication/backups/write-state.ts'
import type { EngineProcesses } from '../../../engines/processes/engine-processes.ts'
import type { ExportView } from '../views.ts'

type Outcome = Partial<Pick<ExportView, 'bytes' | 'compactionProblem'>>

/** Runs an export, and adds the new size or the problem of the compaction to its result. */
export async function withCompaction<Exported>(
  processes: Pick<EngineProcesses, 'compact'>,
  options: WriteOptions,
  run: (options: WriteOptions) => Promise<Exported>,
): Promise<Exported & Outcome> {
  let outcome: Outcome = {}
  const compact = async (draft: string): Promise<boolean> => {
    const { isRewritten, problem } = await processes.compact(draft)
    options.signal.throwIfAborted()
    if (isRewritten) outcome = { bytes: (await stat(draft)).size }
    if (problem !== null) outcome = { compactionProblem: problem }
    return isRewritten
  }
  const exported = await run({ ...options, compact })
  return { ...exported, ...outcome }
}
