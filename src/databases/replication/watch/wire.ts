/**
 * `/reedbase/copy-checks/1.0`: asks a member about its copies, in JSON (docs/PROTOCOL.md).
 * An answer with `error` says why the member refuses.
 */
import * as z from 'zod'
import { databaseNameForm } from '../../../base/name-forms.ts'
import { COPY_ACTIVITIES } from '../../views.ts'

const count = z.int().nonnegative()
const text = z.string().transform((value) => value.slice(0, 2_000))
const database = z.string().regex(databaseNameForm)
const progress = z.object({ doneBytes: count, totalBytes: count })

export const questionSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('status') }),
  /** Begins a check, or asks how far the check with this id is. */
  z.object({ type: z.literal('check'), database, id: z.string().max(64), withTables: z.boolean() }),
  z.object({ type: z.literal('states'), database }),
])

const statusSchema = z.object({
  database,
  part: z.enum(['source', 'follower']),
  activity: z.enum(COPY_ACTIVITIES),
  identity: text.nullable(),
  epoch: count.nullable(),
  sequence: count.nullable(),
  lagMs: count.nullable(),
  progress: progress.nullable(),
  sentBytes: count,
  receivedBytes: count,
  diskBytes: count.nullable(),
  problem: z.object({ reason: text, nextStep: text }).nullable(),
  takeover: z
    .object({
      failover: z.enum(['auto', 'manual']),
      sync: z.literal([0, 1]),
      withoutFollower: z.enum(['continue', 'block']),
      synchronousFollower: text.nullable(),
      refusal: text.nullable(),
      obstacle: text.nullable(),
    })
    .optional(),
  unmerged: z.array(text).readonly().optional(),
  archive: z
    .object({
      url: text,
      hasState: z.boolean(),
      ageMs: count,
      sentBytes: count,
      problem: z.object({ reason: text, nextStep: text }).nullable(),
    })
    .optional(),
})

const findingsSchema = z.object({
  /** The first few files that are not what the copy's state says. */
  damaged: z.array(text),
  /** Blocks that were being written at each try. */
  skipped: count,
  /** Null unless they were asked for. */
  tables: z
    .array(z.object({ name: text, rows: count.nullable(), digest: text.nullable() }))
    .nullable(),
})

export const answerSchemas = {
  status: z.object({ copies: z.array(statusSchema) }),
  /** `findings` is null while the check runs. */
  check: progress.extend({ findings: findingsSchema.nullable() }),
  states: z.object({
    /** A follower's served state, or the last few of a source; the newest last. */
    states: z.array(z.object({ identity: text, run: text, sequence: count, digest: text })),
    isRefusing: z.boolean(),
    problem: text.nullable(),
  }),
}

export type Question = z.infer<typeof questionSchema>
export type Answers = { [Type in Question['type']]: z.infer<(typeof answerSchemas)[Type]> }
export type Findings = z.infer<typeof findingsSchema>

/** Asks a member, or the local node. @throws MeshError */
export type Ask = <Asked extends Question>(
  peerId: string,
  question: Asked,
) => Promise<Answers[Asked['type']]>
