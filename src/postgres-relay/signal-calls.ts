/**
 * Finds a call of `pg_cancel_backend()` or `pg_terminate_backend()` with the number from a client's
 * login, which no server knows.
 */
import { LOGIN_NUMBER_MIN } from '../postgres-protocol/session.ts'
import { parameterAt } from '../postgres-protocol/wire/message-fields.ts'
import { messageEnd } from '../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { withoutComments } from '../sql/statements.ts'

const CALL =
  /^select\s+(?:\*\s*from\s+)?(?:pg_catalog\.)?(pg_(?:cancel|terminate)_backend)\s*\(([\w\s$':]+|\s*cast\s*\(([\w\s$']+)\sas\s+\w+\s*\)\s*)\)(\s*(?:as\s+)?(?:\w+|"[^"]+"))?\s*;?$/i
const NUMBER = /^\s*(?:\$(\d+)|(\d+)|'(\d+)')(?:\s*::\s*\w+)?\s*$/
const ONLY_BEGIN = /^\s*begin[\w\s,]*(?:;\s*)?$/i

export interface SignalCall {
  readonly name: string
  readonly processId: number
  /** The client's text, and one with the same parameter and column that returns true. */
  readonly texts: readonly [sql: string, done: string]
}

/** Returns the call that is all that a batch runs, apart from a BEGIN; otherwise undefined. */
export function signalIn(batch: Buffer, run: readonly string[] | null): SignalCall | undefined {
  const sql = run?.at(-1)
  if (sql === undefined || !run?.slice(0, -1).every((one) => ONLY_BEGIN.test(one))) return undefined
  const words = withoutComments(sql, 'postgres').trim()
  const [, name, argument = '', number = argument, alias = ` AS ${name}`] = CALL.exec(words) ?? []
  if (name === undefined) return undefined
  const [, parameter, bare, quoted] = NUMBER.exec(number) ?? []
  const processId =
    parameter === undefined ? Number(bare ?? quoted) : boundNumber(batch, Number(parameter) - 1)
  if (!(processId >= LOGIN_NUMBER_MIN)) return undefined
  const done = `SELECT ((${argument})::pg_catalog.int4 IS NOT NULL)${alias}`
  return { name: name.toLowerCase(), processId, texts: [sql, done] }
}

function boundNumber(batch: Buffer, index: number): number {
  let value: ReturnType<typeof parameterAt> = null
  for (let at = 0; at < batch.length; at = messageEnd(batch, at))
    if (batch[at] === FrontendMessage.bind)
      value = parameterAt(batch.subarray(at, messageEnd(batch, at)), index)
  if (value === null) return NaN
  return value.isBinary ? parseInt(value.bytes.toString('hex'), 16) : Number(value.bytes.toString())
}
