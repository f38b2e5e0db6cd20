/** The record of the state that a follower serves. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { logNameOf } from '../core/state.ts'
import { descriptionSchema, versionSchema } from '../wire/messages.ts'

const heldSchema = z.object({
  stamp: versionSchema,
  description: descriptionSchema,
  digest: z.string(),
  isEmpty: z.boolean(),
  slot: z.string().regex(/^\d+$/),
  logBytes: z.int().nonnegative(),
})

/** A state is recorded before its log is appended. Until that has ended, `before` holds. */
const recordSchema = heldSchema.extend({
  before: heldSchema.pick({ stamp: true, digest: true, logBytes: true }).optional(),
})

export type HeldState = z.infer<typeof heldSchema>

const HELD_BYTES_MAX = 4 * 2 ** 20

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function readHeldState(folder: string): Promise<HeldState | null> {
  const record = await readJsonFile(join(folder, 'state.json'), {
    bytesMax: HELD_BYTES_MAX,
    read: (fields) => recordSchema.safeParse(fields).data ?? null,
    nextStep: 'Delete it. The node then makes its copy equal to the source.',
  })
  if (record?.before === undefined) return record
  const log = join(folder, 'slots', record.slot, logNameOf(record.description))
  const { size = 0 } = (await stat(log).catch(ignoreMissing)) ?? {}
  return size < record.logBytes ? { ...record, ...record.before } : record
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function writeHeldState(folder: string, held: z.infer<typeof recordSchema>): Promise<void> {
  return writeJsonFile(join(folder, 'state.json'), held)
}
