/**
 * Messages between copies (docs/PROTOCOL.md). A frame is the length of a JSON text in four bytes,
 * that text, and the bytes of a block if it carries one. Each answer has the `id` of its request.
 */
import * as z from 'zod'
import { parseFields } from '../../../base/json-fields.ts'
import { databaseNameForm } from '../../../base/name-forms.ts'
import { tables } from '../../../engines/files/table-options.ts'
import { BLOCK_BYTES } from '../core/blocks.ts'
import { CHANGE_BLOCKS_MAX, isPlainName } from '../core/file-changes.ts'
import { RELATIONS } from '../core/lineage.ts'

export const MISSED_MAX = 256
const LENGTH_BYTES = 4
const HOLD_MS_MAX = 10_000

const count = z.int().nonnegative()
const hash = z.string().regex(/^[A-Za-z0-9+/]{43}=$/)
const place = z.object({ file: z.string(), index: count })

export const walPositionSchema = z.object({ checkpoints: count, logBytes: count })

export const versionSchema = z.object({
  identity: z.string().regex(/^\d{1,20}$/),
  epoch: count.min(1).max(2 ** 31),
  sequence: count,
  run: z.string().max(64),
  mark: walPositionSchema.nullable(),
})

export const descriptionSchema = z.object({
  kind: z.enum(['duckdb', 'folder', 'file']),
  root: z.string().max(255).refine(isPlainName),
  // A setting that is unknown here would give other answers than at the source.
  tables: z.unknown().transform((value, context) => {
    const settings = tables.read(value, '/')
    if (settings === null) context.addIssue('unknown settings of tables')
    return settings ?? {}
  }),
  strict: z.boolean(),
  duckdb: z.string().max(40),
  archive: z.object({ url: z.string().max(4_096), keepMs: z.number().positive() }).optional(),
})

const request = { id: count, database: z.string().regex(databaseNameForm) }

const requestSchema = z.discriminatedUnion('type', [
  z.object({
    ...request,
    type: z.literal('state'),
    held: versionSchema.nullable(),
    holdMs: count.max(HOLD_MS_MAX),
    missed: z.array(place).max(MISSED_MAX),
    wantsLogEnd: z.boolean().optional(),
    /** Waits for the open requests for states. The last state that is sent then replaces `held`. */
    isNext: z.boolean().optional(),
  }),
  z.object({
    ...request,
    ...place.shape,
    type: z.literal('block'),
    hash,
    sequence: count,
    mayWait: z.boolean(),
    /** The asker has this many bytes of the block already. */
    from: count.max(BLOCK_BYTES),
    mayCompress: z.boolean(),
  }),
  z.object({
    ...request,
    type: z.literal('tables'),
    run: versionSchema.shape.run,
    head: hash,
    logBytes: count,
  }),
])

const answerSchema = z.discriminatedUnion('type', [
  /** Some of the differences from the files of the last `state` on this stream. */
  z.object({
    id: count,
    type: z.literal('changes'),
    changes: z.array(
      z.object({
        file: z.string(),
        size: count.nullable(),
        blocks: z
          .array(z.tuple([count, hash]).readonly())
          .max(CHANGE_BLOCKS_MAX)
          .readonly(),
      }),
    ),
  }),
  z.object({
    id: count,
    type: z.literal('state'),
    stamp: versionSchema,
    /** Absent if it is that of the last `state` on this stream. */
    description: descriptionSchema.optional(),
    digest: z.string().max(64),
    relation: z.enum(RELATIONS),
    freshMs: z.number(),
    queuedMs: z.number().optional(),
    mayTakeOver: z.boolean().optional(),
    namesTables: z.boolean().optional(),
  }),
  z.object({
    id: count,
    type: z.literal('tables'),
    tables: z.array(z.string()).readonly().nullable(),
  }),
  z.object({ id: count, type: z.literal('block'), isCompressed: z.boolean() }),
  z.object({ id: count, type: z.literal('missing') }),
  /** The answer takes longer, for example because a large file is being hashed. */
  z.object({ id: count, type: z.literal('working') }),
  z.object({
    id: count,
    type: z.literal('error'),
    code: z.string().max(64),
    message: z.string().max(2_000),
    nextStep: z.string().max(2_000),
  }),
])

export type Request = z.infer<typeof requestSchema>
export type Answer = z.infer<typeof answerSchema>

export interface Frame<Message> {
  readonly message: Message
  readonly bytes: Uint8Array
}

export function encodeHead(message: object): Buffer {
  const text = JSON.stringify(message)
  const head = Buffer.allocUnsafe(LENGTH_BYTES + Buffer.byteLength(text))
  head.writeUInt32BE(head.write(text, LENGTH_BYTES))
  return head
}

/** Returns null for a malformed frame. */
export function decodeRequest(frame: Uint8Array): Frame<Request> | null {
  return decodeFrame(frame, requestSchema)
}

/** Returns null for a malformed frame. */
export function decodeAnswer(frame: Uint8Array): Frame<Answer> | null {
  return decodeFrame(frame, answerSchema)
}

/** Returns null for a malformed frame. */
export function decodeFrame<Message>(
  frame: Uint8Array,
  schema: z.ZodType<Message>,
): Frame<Message> | null {
  if (frame.length < LENGTH_BYTES) return null
  const end = LENGTH_BYTES + new DataView(frame.buffer, frame.byteOffset).getUint32(0)
  const parsed = schema.safeParse(parseFields(frame.subarray(LENGTH_BYTES, end)))
  return parsed.success ? { message: parsed.data, bytes: frame.subarray(end) } : null
}
