/** The query log's record of a statement and its client, and the right to read it. */
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import {
  queryHoldsSecret,
  type QueryTexts,
  WITHHELD_MESSAGE,
} from '../../query-protocol/logged-error.ts'
import { LOGGED_SQL_CHARS_MAX } from '../../query-protocol/wire/types.ts'
import { maskSecretsOfBoth } from '../../sql/secrets.ts'
import type { QueryRecord } from './views.ts'

/** This much of a statement's other text is searched for secrets. More would slow bulk inserts. */
const TWIN_CHARS_MAX = 4 * LOGGED_SQL_CHARS_MAX
const STEP_MARK = '/* a step of */ '

export type Caller = Pick<QueryRecord, 'client' | 'credential' | 'application'>

/**
 * Cuts the text and masks its secrets. Every record and span gets its statement from here.
 * @param twin the statement's other text, if it was translated
 */
export function recordedSql(sql: string, twin?: string): string {
  const start = sql.slice(0, LOGGED_SQL_CHARS_MAX)
  const masked = maskSecretsOfBoth(start, twin?.slice(0, TWIN_CHARS_MAX) ?? start)
  return masked.slice(0, LOGGED_SQL_CHARS_MAX)
}

/** Returns the statement as its client has sent it. */
export function recordedClientSql({ sql, clientSql }: QueryTexts): string {
  return clientSql === undefined ? recordedSql(sql) : recordedSql(clientSql, sql)
}

/**
 * Returns the text of a query that the node has made for itself. A slow one shows the client's
 * statement instead, because that had to wait for it.
 */
export function recordedStep({ sql, clientSql }: QueryTexts, isSlow: boolean): string {
  if (!isSlow || clientSql === undefined) return recordedSql(sql, clientSql)
  return recordedSql(STEP_MARK + clientSql, sql)
}

/** Drops the messages of the attempts if they may quote a secret of the statement. */
export function recordedAttempts(
  attempts: QueryRecord['failedAttempts'],
  query: QueryTexts,
): QueryRecord['failedAttempts'] {
  return attempts.length > 0 && queryHoldsSecret(query)
    ? attempts.map((attempt) => ({ ...attempt, message: WITHHELD_MESSAGE }))
    : attempts
}

export function callerOf(rights: ClientRights | null | undefined): Caller | null {
  if (rights === null || rights === undefined) return null
  const { client, credential, application } = rights
  return {
    client,
    ...(credential === undefined ? {} : { credential }),
    ...(application === undefined ? {} : { application }),
  }
}

/**
 * Names whose statements a client may read: two clients with the same audience read the same
 * records. Null stands for all statements.
 */
export function audienceOf(rights: ClientRights | null): string | null {
  return rights === null || rights.monitors === true ? null : ownerOf(rights)
}

/** Whether the client may read the record. Every table, route and stream of records asks here. */
export function seesStatement(rights: ClientRights | null, record: Caller): boolean {
  const audience = audienceOf(rights)
  return audience === null || audience === ownerOf(record)
}

/** A name counts only if a password or a token has proved it. */
function ownerOf({ client = '', credential }: Caller): string {
  return credential === undefined ? 'clients without credentials' : `${credential} ${client}`
}
