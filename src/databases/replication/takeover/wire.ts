/** The stored form of the writer's record, and the messages of takeover (docs/PROTOCOL.md). */
import * as z from 'zod'
import { walPositionSchema, versionSchema } from '../wire/messages.ts'
import { SWITCH_POINTS_MAX } from './core/record.ts'

const { epoch, run, sequence } = versionSchema.shape
const count = z.int().nonnegative()
const node = z.object({ peerId: z.string().max(256), name: z.string().max(256) })
const policy = z.object({
  isAutomatic: z.boolean(),
  isSynchronous: z.boolean(),
  blocksAlone: z.boolean(),
  isSyncImplied: z.boolean().optional(),
})

export const recordSchema = z.object({
  epoch,
  writer: node,
  follower: node.nullable(),
  policy,
  configured: policy.optional(),
  isChallenged: z.boolean(),
  cuts: z
    .array(
      z.object({
        epoch,
        run,
        sequence,
        mark: walPositionSchema.nullable(),
        nextEpoch: epoch,
        isLossless: z.boolean(),
      }),
    )
    .max(SWITCH_POINTS_MAX),
})

export const placeSchema = z.object({ run, head: z.string().max(64), logBytes: count })

const database = z.string().max(64)

export const questionSchema = z.discriminatedUnion('type', [
  /** The bytes of the frame continue the log at this place. */
  z.object({ type: z.literal('log'), database, place: placeSchema }),
  /** The follower is to fetch this state, or a later one. The answer repeats the frame's bytes. */
  z.object({ type: z.literal('state'), database, run, sequence }),
  /** Another follower asks how fit this one is for the writes. */
  z.object({ type: z.literal('poll'), database }),
  /** A follower asks a voter how this writer is, and the voter asks the writer the same. */
  z.object({ type: z.literal('reach'), database, writer: node.shape.peerId }),
])

export const answerSchema = z.discriminatedUnion('type', [
  /** The follower has this on disk: a state, and the log up to the place. */
  z.object({
    type: z.literal('held'),
    sequence,
    place: placeSchema,
    /** The bytes that it has of the state which it is fetching. */
    doneBytes: count.optional(),
  }),
  z.object({
    type: z.literal('rival'),
    epoch,
    sequence,
    capacity: z.number(),
    roundTripMs: z.number().nullable(),
  }),
  /** The writer could write, if it had its lease. */
  z.object({ type: z.literal('sound'), hasLease: z.boolean() }),
  z.object({ type: z.literal('refused'), reason: z.string().max(2_000) }),
])

export type Question = z.infer<typeof questionSchema>
export type Answer = z.infer<typeof answerSchema>
