/** Finds out whether and how the node of a data folder has ended. */
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../errors.ts'
import { isDataFolderLocked } from '../files/data-folder.ts'
import { findLocalNode } from './find-node.ts'

const goneCheckMs = 50

/**
 * Resolves when no process holds the data folder. A stopping node releases it last.
 * @throws the reason of `signal`, MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function untilGone(
  { dataDir }: { readonly dataDir: string },
  signal: AbortSignal,
): Promise<void> {
  while (await isDataFolderLocked(dataDir)) await delay(goneCheckMs, undefined, { signal })
}

/**
 * Whether the runtime file of the node still exists. A node that stops removes it first; a killed
 * node leaves it behind.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function hasRuntimeFile({ dataDir }: { readonly dataDir: string }): Promise<boolean> {
  try {
    await findLocalNode(dataDir)
    return true
  } catch (error) {
    if (error instanceof MeshError && error.code === 'ERR_NO_NODE') return false
    throw error
  }
}
