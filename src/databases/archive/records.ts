/** The two files in a copy's folder that say where its archive is (docs/DATA-FOLDER.md). */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import * as z from 'zod'
import { readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import type { ArchiveSettings } from '../replication/core/state.ts'
import { archiveRecordPathOf, inheritedArchivePathOf } from '../replication/paths.ts'
import { descriptionSchema } from '../replication/wire/messages.ts'
import { BUCKET_URL } from './options.ts'

const BYTES_MAX = 65_536

const recordSchema = z.object({
  url: z.string(),
  /** The history that must be there. Absent after a takeover, when any of the database will do. */
  history: z.string().optional(),
  /** The last archived state with commits that the database may lack. */
  newer: z.object({ history: z.string(), wallMs: z.int().nonnegative() }).optional(),
  /** Whether objects have vanished from the history. */
  isDamaged: z.boolean().optional(),
})

/** Tells a lost archive from a new one. The operator deletes it to accept the archive as it is. */
export type ArchiveRecord = z.infer<typeof recordSchema>

/**
 * Returns the record of the archive that the copy used last, which may have another URL.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export function readRecord(folder: string, url: string): Promise<ArchiveRecord | null> {
  return readJsonFile(archiveRecordPathOf(folder), {
    bytesMax: BYTES_MAX,
    read: (fields) => recordSchema.safeParse(fields).data ?? null,
    nextStep: `Check that ${url} has the archive, and delete the damaged file.`,
  })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function writeRecord(folder: string, record: ArchiveRecord): Promise<void> {
  return writeJsonFile(archiveRecordPathOf(folder), record)
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function readInherited(folder: string): Promise<ArchiveSettings | null> {
  return readJsonFile(inheritedArchivePathOf(folder), {
    bytesMax: BYTES_MAX,
    read: (fields) => descriptionSchema.shape.archive.safeParse(fields).data ?? null,
    nextStep: 'Delete it, and give the database the setting archive at this node.',
  })
}

/** Records the archive of the former primary, before this copy takes the writes. */
export async function inherit(
  folder: string,
  { own, former }: Readonly<Record<'own' | 'former', ArchiveSettings | undefined>>,
): Promise<void> {
  const path = inheritedArchivePathOf(folder)
  if (own === undefined && former !== undefined) await writeJsonFile(path, former)
  else await rm(path, { force: true })
  if (former === undefined || (own ?? former).url !== former.url) return
  // An empty folder may be a drive that is not mounted here. A bucket is the same for all nodes,
  // and is empty if the former primary never had the keys.
  if (!BUCKET_URL.test(former.url) || existsSync(archiveRecordPathOf(folder)))
    await writeRecord(folder, { url: former.url })
}
