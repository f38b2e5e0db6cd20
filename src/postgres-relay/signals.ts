/**
 * Carries out a call of signal-calls.ts. The caller's server says whether its present role may do
 * that, and the node of the other client cancels or ends that client's session. No process number
 * of a server is used, since its connection may have passed to a third client by then.
 */
import { FrontendMessage } from '../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../postgres-protocol/wire/message-writer.ts'
import type { Exchange } from './exchange.ts'
import { failingBatch } from './failures/cancelled-batch.ts'
import { reportOf, ServerRefusal } from './failures/report.ts'
import { SIGNAL_PORTAL } from './failures/server-errors.ts'
import type { RelayDeps } from './inspection.ts'
import type { Request } from './request.ts'
import { withPosition } from './shown-position.ts'
import type { SignalCall } from './signal-calls.ts'
import { quote } from './state/session-state.ts'

const DENIED = {
  S: 'ERROR',
  V: 'ERROR',
  C: '42501',
  M: 'permission denied to signal the session',
  H: "Use a member of its role or of pg_signal_backend, or a superuser for a superuser's session.",
}

/** Returns the request with which the server tells the outcome, in order with earlier answers. */
export async function signal(
  request: Request,
  exchange: Exchange,
  deps: RelayDeps,
): Promise<Request> {
  const { messages } = request
  const { signal: call, ...terms } = request.terms
  try {
    if (call === 'show-position') return await withPosition(request, exchange)
    // The server warns of a number that nobody has, and returns false.
    if (!(await deliver(call as SignalCall, exchange, deps)))
      return request.withMessages(messages, terms)
  } catch (error) {
    return failedBy(error, request, exchange)
  }
  const { texts } = call as SignalCall
  if (messages[0] !== FrontendMessage.query)
    return request.withMessages(messages, { ...terms, standIns: [texts] })
  exchange.runs.handleRewritten(texts[1], texts[0])
  return request.withMessages(new MessageWriter().query(texts[1]).take(), terms)
}

/** Returns a request that its server fails with this error, so that savepoints remain. */
export function failedBy(error: unknown, request: Request, exchange: Exchange): Request {
  const { messages, texts, terms } = request
  exchange.translator.errors.ofSignal = reportOf(error)
  exchange.runs.handleParse(texts.run?.at(-1) ?? '')
  const { wishes } = exchange.translator.isIdle ? terms : exchange.current.transaction
  return request.withMessages(failingBatch(messages, SIGNAL_PORTAL), { wishes })
}

/** Returns whether a session has got the signal. @throws MeshError */
async function deliver(
  { name, processId }: SignalCall,
  exchange: Exchange,
  { inspection, login }: RelayDeps,
): Promise<boolean> {
  const target = await inspection.postgresClients.cancels.find(login.database, processId)
  if (target === null) return false
  // Behind a transaction pooler, the server has the session's role only within its transactions.
  const carried = exchange.translator.reportedSettings.carried()
  const caller = [carried?.get('role'), carried?.get('session_authorization')].find(
    (role) => role !== undefined && role !== 'none',
  )
  const verdict = await askServer(exchange, rightsQuery(name, caller, target.role))
  if (verdict === 'f') throw new ServerRefusal(DENIED)
  return verdict === 't' && (await target.signal(name === 'pg_terminate_backend'))
}

/** Returns null in a block that has failed, and in the middle of a batch. */
async function askServer(exchange: Exchange, sql: string): Promise<string | null> {
  const { translator, backend, sent } = exchange
  // Some drivers wait for the description of a statement before they bind it.
  if (translator.isBatchOpen && sent.isPreparation && sent.isAnswered) {
    backend.write(translator.endPreparation())
    await exchange.untilReady()
  }
  if (backend.link === null || translator.isBatchOpen) return null
  const answer: { value: string | null } = { value: null }
  backend.write(translator.askAfterBatch({ sql, finish: (value) => (answer.value = value) }, true))
  await exchange.untilReady()
  return answer.value
}

/**
 * PostgreSQL's rule: a member of the other's role or of `pg_signal_backend` may, but only a
 * superuser may signal a superuser. Each name has its schema, since the caller chooses the path.
 */
function rightsQuery(name: string, caller: string | undefined, role: string | null): string {
  const own = caller === undefined ? 'current_user' : `${quote(caller)}::pg_catalog.name`
  const is = 'OPERATOR(pg_catalog.=)'
  const other =
    role === null
      ? `oid ${is} (SELECT usesysid FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()))`
      : `rolname ${is} ${quote(role)}::pg_catalog.name`
  return `SELECT pg_catalog.has_function_privilege(${own}, 'pg_catalog.${name}'::pg_catalog.regproc::pg_catalog.oid, 'EXECUTE') AND (
EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolsuper AND rolname ${is} ${own}) OR
EXISTS (SELECT FROM pg_catalog.pg_roles WHERE ${other} AND NOT rolsuper AND (pg_catalog.pg_has_role(${own}, oid, 'USAGE') OR pg_catalog.pg_has_role(${own}, 'pg_signal_backend', 'USAGE'))))`
}
