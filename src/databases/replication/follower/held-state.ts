/** The record of the state that a follower serves. */
import { join } from 'node:path'
import * as z from 'zod'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { descriptionSchema, stampSchema } from '../wire/messages.ts'

const heldSchema = z.object({
  stamp: stampSchema,
  description: descriptionSchema,
  digest: z.string(),
  isEmpty: z.boolean(),
  slot: z.string().regex(/^\d+$/),
  /** A longer log was being appended to when the node ended. */
  logBytes: z.int().nonnegative(),
})

export type HeldState = z.infer<typeof heldSchema>

const HELD_BYTES_MAX = 4 * 2 ** 20

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function readHeldState(folder: string): Promise<HeldState | null> {
  return readJsonFile(join(folder, 'state.json'), {
    bytesMax: HELD_BYTES_MAX,
    read: (fields) => heldSchema.safeParse(fields).data ?? null,
    nextStep: 'Delete it. The node then makes its copy equal to the source.',
  })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function writeHeldState(folder: string, held: HeldState): Promise<void> {
  return writeJsonFile(join(folder, 'state.json'), held)
}
