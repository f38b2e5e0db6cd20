/**
 * Answers `SHOW reedbase.position`. The statement has become a SELECT of a constant, which gets its
 * value here, once the server has answered all that the client sent before it.
 */
import { POSITION, uncommittedPosition } from '../postgres-protocol/settings/mesh-settings.ts'
import { textAt } from '../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES } from '../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { firstWord, splitAtSemicolons } from '../sql/statements.ts'
import { withText } from './client-batches.ts'
import type { Exchange } from './exchange.ts'
import { refusalOf } from './failures/report.ts'
import type { Request } from './request.ts'

export const UNKNOWN_POSITION = '0/0/0/0'
const COLUMN = `'::pg_catalog.text AS "${POSITION}"`
/** First words. An empty statement has none. */
const COMMITS_NOTHING: ReadonlySet<string> = new Set(['BEGIN', 'START', 'SET', 'RESET', 'SHOW', ''])

export function showsPosition(run: readonly string[] | null): boolean {
  return run?.some((sql) => sql.includes(UNKNOWN_POSITION + COLUMN)) === true
}

/** Returns the request with the session's position as its constant. @throws MeshError */
export async function withPosition(request: Request, exchange: Exchange): Promise<Request> {
  const { routes, runs, translator, sent } = exchange
  const [{ messages }, { signal: _, ...terms }] = [request, request.terms]
  const statements = request.texts.run?.flatMap((sql) => splitAtSemicolons(sql, 'postgres')) ?? []
  const isAlone = statements.every(
    (sql) => sql.includes(COLUMN) || COMMITS_NOTHING.has(firstWord(sql, 'postgres')),
  )
  if (!translator.isQuiet && !translator.isBatchOpen) await exchange.untilAnswered()
  const isAfterOthers = translator.isBatchOpen && !sent.isPreparation
  if (!isAlone || isAfterOthers || runs.hasWritten) throw refusalOf(uncommittedPosition())
  const position = await routes.consistency.position()
  const fill = (sql: string): string => sql.replaceAll(UNKNOWN_POSITION + COLUMN, position + COLUMN)
  if (messages[0] !== FrontendMessage.query) {
    const standIns = terms.standIns?.map(([prepared, sql]) => [prepared, fill(sql)] as const)
    return request.withMessages(messages, { ...terms, standIns })
  }
  const sql = fill(textAt(messages, MESSAGE_HEAD_BYTES))
  runs.handleRewritten(sql, `SHOW ${POSITION}`)
  // A block can leave its replica only if all its statements are known.
  if (exchange.backend.isOnReplica) await routes.statements.find([sql])
  return request.withMessages(withText(messages, sql), terms)
}
