/** The record of a copy's role after a handover. It overrides the settings `role` and `follow`. */
import { mkdir, rm } from 'node:fs/promises'
import * as z from 'zod'
import { syncFolder } from '../../../base/files/atomic-write.ts'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { savedRolePathOf } from '../paths.ts'
import { historySchema } from '../source/history-file.ts'
import { descriptionSchema, versionSchema } from '../wire/messages.ts'

const ticket = { id: z.string(), peerId: z.string(), name: z.string() }

const offerSchema = z.object({
  ...ticket,
  /** The last state of the giver. */
  stamp: versionSchema,
  description: descriptionSchema,
  /** The digest of the synced file. */
  digest: z.string(),
  inode: z.string(),
})

const savedRoleSchema = z.discriminatedUnion('part', [
  /** The primary is in the copy's folder. One at the configured path needs no record. */
  z.object({ part: z.literal('primary'), description: descriptionSchema }),
  z.object({
    part: z.literal('follower'),
    /** `look` says how the former primary's file was left. */
    grant: z.object({ ...ticket, history: historySchema, look: z.string() }).nullable(),
    offer: offerSchema.nullable(),
  }),
])

export type SavedRole = z.infer<typeof savedRoleSchema>
export type Offer = z.infer<typeof offerSchema>
export type Grant = NonNullable<Extract<SavedRole, { part: 'follower' }>['grant']>

const SAVED_ROLE_BYTES_MAX = 8 * 2 ** 20

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function readSavedRole(folder: string): Promise<SavedRole | null> {
  return readJsonFile(savedRolePathOf(folder), {
    bytesMax: SAVED_ROLE_BYTES_MAX,
    read: (fields) => savedRoleSchema.safeParse(fields).data ?? null,
    nextStep:
      'Find the primary with rdb db:nodes at another node. If it is elsewhere, delete this file and set follow for the database. Otherwise serve the file in the folder primary beside it with role=primary.',
  })
}

/** Null removes the record. */
export async function writeSavedRole(folder: string, savedRole: SavedRole | null): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  if (savedRole !== null) return await writeJsonFile(savedRolePathOf(folder), savedRole)
  await rm(savedRolePathOf(folder), { force: true })
  await syncFolder(folder)
}

export function grantOf(savedRole: SavedRole | null): Grant | null {
  return savedRole?.part === 'follower' ? savedRole.grant : null
}

export function offerOf(savedRole: SavedRole | null): Offer | null {
  return savedRole?.part === 'follower' ? savedRole.offer : null
}
