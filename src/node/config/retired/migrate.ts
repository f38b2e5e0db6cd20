/** Rewrites the node's own configuration file at a start, and logs what the node has left out. */
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { ConfigFile } from '../config-file.ts'
import type { NodeConfiguration } from '../options.ts'
import { DATA_DIR_CONFIG } from '../table.ts'
import { describeRetired, type RetiredOption } from './options.ts'
import { saveInUtf8 } from './wide-text.ts'

/** The caller holds the lock of the data folder. A file that cannot be changed is only logged. */
export async function migrateConfiguration(
  { file, options, retired }: Pick<NodeConfiguration, 'file' | 'options' | 'retired'>,
  log: Pick<Log, 'warn'>,
): Promise<void> {
  // Each start saves its flags in start.json, so only a unit or a script can bring them back.
  logRetired(
    log,
    retired.inStart,
    'Removed it from the saved flags; if a unit or a script sets it, remove it there',
  )
  const isStored = file === join(options.dataDir, DATA_DIR_CONFIG)
  if (isStored)
    await saveInUtf8(file).then(
      (isSaved) => isSaved && log.warn({ file }, `Saved ${file} as UTF-8.`),
      (error: unknown) => log.warn({ file, err: error }, `Save ${file} as UTF-8.`),
    )
  if (retired.inFile.length === 0) return
  let outcome = `Remove it from ${file}`
  if (isStored)
    try {
      await new ConfigFile({ path: file, check: () => undefined }).change(
        (tree) => tree.removeRetired(retired.inFile),
        () => undefined,
      )
      outcome = `Removed it from ${file}`
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      outcome += ` (${error.message})`
    }
  logRetired(log, retired.inFile, outcome)
}

export function logRetired(
  log: Pick<Log, 'warn'>,
  removed: readonly RetiredOption[],
  outcome: string,
): void {
  for (const option of removed)
    log.warn({ option: option.key }, `${describeRetired(option)}. ${outcome}.`)
}
