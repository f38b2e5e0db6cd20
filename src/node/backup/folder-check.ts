/** Keeps a node from starting on a data folder that has lost files, or got only some back. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { MeshError } from '../../base/errors.ts'
import { checkNotLost, markRequired } from '../../base/files/access-file.ts'
import type { Log } from '../../base/log.ts'
import { loadIdentity } from '../../mesh/identity.ts'
import { ACCESS_FILES, UNFINISHED_RESTORE_FILE } from './folder-contents.ts'

/** @throws MeshError ERR_DATA_DIR_UNUSABLE after an unfinished restore, or a lost access file */
export function checkComplete(dataDir: string): void {
  if (existsSync(join(dataDir, UNFINISHED_RESTORE_FILE)))
    throw new MeshError('ERR_DATA_DIR_UNUSABLE', `a restore into ${dataDir} did not finish`, {
      nextStep: 'Run rdb restore again.',
      details: { path: dataDir },
    })
  for (const name of ACCESS_FILES) checkNotLost(join(dataDir, name))
}

/**
 * Checks the folder before a start, and marks the access files that an older version wrote.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function checkAtStart(dataDir: string, log: Log): Promise<void> {
  checkComplete(dataDir)
  // A full disk must not keep the node from starting.
  for (const name of ACCESS_FILES)
    await markRequired(join(dataDir, name)).catch((error: unknown) =>
      log.warn({ err: error }, `${name} could not be marked as required`),
    )
}

/** Returns null without an identity. @throws MeshError ERR_KEY_FILE_DAMAGED */
export async function peerIdIn(dataDir: string): Promise<string | null> {
  const key = await loadIdentity(dataDir)
  return key === null ? null : peerIdFromPrivateKey(key).toString()
}
