/**
 * `owner-secret`: where the system cannot tell the node's own user from others, that user proves
 * itself by reading this file. The secret serves as an HTTP token and as a PostgreSQL password, and
 * gives only what that user gets on Linux without one.
 */
import { randomBytes } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { canTellUsers } from '../../base/callers/own-user.ts'
import { isMissing, writeFileAtomically } from '../../base/files/atomic-write.ts'

export const OWNER_SECRET_FILE = 'owner-secret'

/** Returns null if the node needs none. The secret outlasts restarts. */
export async function openOwnerSecret(dataDir: string): Promise<string | null> {
  const path = join(dataDir, OWNER_SECRET_FILE)
  const saved = await readOwnerSecret(dataDir)
  if (await canTellUsers()) {
    if (saved !== null) await rm(path)
    return null
  }
  if (saved !== null) return saved
  const secret = randomBytes(24).toString('hex')
  await writeFileAtomically(path, `${secret}\n`, { mode: 'replace' })
  return secret
}

export async function readOwnerSecret(dataDir: string): Promise<string | null> {
  try {
    const text = (await readFile(join(dataDir, OWNER_SECRET_FILE), 'utf8')).trim()
    return /^[0-9a-f]{48}$/.test(text) ? text : null
  } catch (error) {
    if (isMissing(error)) return null
    throw error
  }
}
