/** Questions and answers of a handover (docs/PROTOCOL.md): one JSON text each. */
import * as z from 'zod'
import { isErrorCode, MeshError } from '../../../base/errors.ts'
import { parseFields } from '../../../base/json-fields.ts'
import { databaseNameForm } from '../../../base/name-forms.ts'
import { historySchema } from '../source/history-file.ts'
import { versionSchema } from './messages.ts'

export const ANSWER_BYTES_MAX = 2 ** 20

const id = z.string().max(64)
const database = z.string().regex(databaseNameForm)

const questionSchema = z.discriminatedUnion('ask', [
  /** With `held`, the taker goes on from that state if the giver's file is faulty. */
  z.object({
    database,
    ask: z.enum(['prepare', 'pause', 'cancel']),
    held: versionSchema.optional(),
  }),
  z.object({ database, ask: z.literal('commit'), id }),
  z.object({ database, ask: z.literal('take'), isRepeat: z.boolean() }),
])

const answerSchema = z.discriminatedUnion('type', [
  z.object({ type: z.enum(['working', 'done', 'refused']) }),
  z.object({ type: z.literal('prepared'), stamp: versionSchema }),
  z.object({ type: z.literal('paused'), stamp: versionSchema, id }),
  z.object({ type: z.literal('granted'), history: historySchema }),
  z.object({
    type: z.literal('error'),
    code: z.string().max(64),
    message: z.string().max(4_000),
    nextStep: z.string().max(4_000),
  }),
])

export type Question = z.infer<typeof questionSchema>
export type Answer = Exclude<z.infer<typeof answerSchema>, { type: 'error' }>

export function encode(message: Question | Answer | MeshError): Uint8Array {
  if (!(message instanceof MeshError)) return Buffer.from(JSON.stringify(message))
  const { code, message: text, nextStep } = message
  return Buffer.from(JSON.stringify({ type: 'error', code, message: text, nextStep }))
}

/** Returns null for a malformed question. */
export function decodeQuestion(bytes: Uint8Array): Question | null {
  return questionSchema.safeParse(parseFields(bytes)).data ?? null
}

/** @throws MeshError that the peer has sent; ERR_PROTOCOL */
export function decodeAnswer(bytes: Uint8Array): Answer {
  const answer = answerSchema.safeParse(parseFields(bytes)).data
  if (answer === undefined)
    throw new MeshError('ERR_PROTOCOL', 'the answer about a handover is malformed')
  if (answer.type !== 'error') return answer
  const { code, message, nextStep } = answer
  throw new MeshError(isErrorCode(code) ? code : 'ERR_HANDOVER', message, { nextStep })
}
