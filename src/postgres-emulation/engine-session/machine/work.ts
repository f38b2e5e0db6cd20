/**
 * The work that a session needs done, one piece at a time. A machine yields it and is resumed with
 * the result, so that it reads like ordinary code and needs neither a clock nor a promise.
 */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { Lock } from '../../advisory-locks/core/lock-table.ts'
import type { CopyStatement } from '../../encoding/copy/copy-statement.ts'
import type { ReportFields, RowColumn } from '../../../postgres-protocol/wire/server-messages.ts'

/** The parameters and columns of a statement that did not run. */
export interface Description {
  /** Whether the columns change with the data, as those of a PIVOT do. */
  readonly isOfData?: boolean
  /** PostgreSQL's type ids. */
  readonly parameters: readonly number[]
  /** Null for a statement without rows. */
  readonly columns: readonly RowColumn[] | null
}

export interface Opened {
  readonly columns: readonly RowColumn[]
  /** Notice of where the query runs; null unless the client asked for it. */
  readonly notice: ReportFields | null
  /** Notices for the warnings of the result. */
  readonly warnings?: readonly ReportFields[]
}

export interface Fetched {
  /** Whole DataRow messages. */
  readonly messages: Buffer
  readonly rows: number
  readonly isAtEnd: boolean
}

/**
 * A piece of work. `cursor` numbers the results of a session. `typeIds` are the types that the
 * client has declared for parameters, with 0 for none.
 */
export type Work =
  | { readonly kind: 'describe'; readonly sql: string; readonly typeIds?: readonly number[] }
  | {
      readonly kind: 'open'
      readonly cursor: number
      readonly sql: string
      readonly parameters: readonly QueryValue[]
      readonly typeIds?: readonly number[]
      /** The statement changes nothing, so its client may pause between rows. */
      readonly isRead?: boolean
      /** Whether the client expects each column as `jsonb`. By default the plan decides. */
      readonly areJsonb?: readonly boolean[] | undefined
    }
  /** Fetches rows, and stops early once they fill one write. `formats` are as in Bind. */
  | {
      readonly kind: 'fetch'
      readonly cursor: number
      readonly rowsMax: number
      readonly formats: readonly number[]
    }
  | { readonly kind: 'close'; readonly cursor: number }
  /** Makes a cursor whose messages are CopyData. `sql` is the text of COPY, with its hints. */
  | {
      readonly kind: 'copy-out'
      readonly cursor: number
      readonly statement: CopyStatement
      readonly sql: string
    }
  | { readonly kind: 'copy-in'; readonly statement: CopyStatement; readonly sql: string }
  | { readonly kind: 'copy-push'; readonly data: Buffer }
  | { readonly kind: 'copy-end' }
  /** Begins an engine transaction, which holds all queries until `commit` or `rollback`. */
  | { readonly kind: 'begin'; readonly access: 'read' | 'write' }
  | { readonly kind: 'commit' }
  | { readonly kind: 'rollback' }
  /** Takes an advisory lock that the session does not have yet. */
  | { readonly kind: 'lock'; readonly lock: Lock; readonly mayWait: boolean }
  /** Checks a new value of `reedbase.after`, and holds the session's reads to it. */
  | { readonly kind: 'take-after' }
  | { readonly kind: 'discard-sequences' }
  | { readonly kind: 'has-temporary' }
  | { readonly kind: 'discard-temporary' }
  | { readonly kind: 'unlock'; readonly locks: readonly Lock[] }

export type WorkKind = Work['kind']

export interface CopyColumns {
  readonly columnCount: number
  readonly isBinary: boolean
}

export interface WorkResults {
  readonly describe: Description
  readonly open: Opened
  readonly fetch: Fetched
  readonly close: null
  readonly 'copy-out': CopyColumns & Pick<Opened, 'warnings'>
  readonly 'copy-in': CopyColumns
  readonly 'copy-push': null
  /** How many rows were added, and notices of the values that were rounded or cut. */
  readonly 'copy-end': { readonly rows: number; readonly warnings: readonly ReportFields[] }
  readonly begin: null
  readonly commit: null
  readonly rollback: null
  /** Whether the lock was granted. */
  readonly lock: boolean
  readonly unlock: null
  readonly 'take-after': null
  readonly 'discard-sequences': null
  /** Whether the session has temporary tables. */
  readonly 'has-temporary': boolean
  readonly 'discard-temporary': null
}

export interface ClientMessage {
  readonly type: string
  /** The body is valid until the next piece of work; copy any bytes that are needed later. */
  readonly body: Buffer
}

/** A request of the machine: work, the client's next `message`, or a `peek` at its type. */
export type StepRequest = Work | { readonly kind: 'message' } | { readonly kind: 'peek' }

/** A part of a session that returns T once its requests are served. */
export type Steps<T> = Generator<StepRequest, T, unknown>

/** @throws MeshError */
export function* perform<Kind extends WorkKind>(
  work: Extract<Work, { readonly kind: Kind }>,
): Steps<WorkResults[Kind]> {
  return (yield work) as WorkResults[Kind]
}

export function* nextMessage(): Steps<ClientMessage> {
  return (yield { kind: 'message' }) as ClientMessage
}

export function* peekMessageType(): Steps<string> {
  return (yield { kind: 'peek' }) as string
}
