/** Makes an export leave out deleted rows, and the space of dropped data. */
import { stat } from 'node:fs/promises'
import { MeshError } from '../../../base/errors.ts'
import type { WriteOptions } from '../../../databases/replication/backups/write-state.ts'
import type { EngineProcesses } from '../../../engines/processes/engine-processes.ts'

/** Runs an export, and adds the new size to its result. @throws MeshError ERR_DATABASE_PATH */
export async function withCompaction<Exported>(
  processes: Pick<EngineProcesses, 'compact'>,
  options: WriteOptions,
  run: (options: WriteOptions) => Promise<Exported>,
): Promise<Exported> {
  let size: { readonly bytes?: number } = {}
  const compact = async (draft: string): Promise<void> => {
    const problem = await processes.compact(draft)
    options.signal.throwIfAborted()
    if (problem !== null)
      throw new MeshError(
        'ERR_DATABASE_PATH',
        `${options.database} cannot be exported without its deleted rows: ${problem}`,
        { nextStep: 'If only you will get the file, export it with --with-deleted.' },
      )
    size = { bytes: (await stat(draft)).size }
  }
  const exported = await run({ ...options, compact })
  return { ...exported, ...size }
}
