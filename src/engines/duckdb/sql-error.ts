/**
 * Translates DuckDB's errors into MeshErrors. Connections use `errors_as_json` to get positions.
 */
import { parseJson } from '../../base/json-fields.ts'
import { MeshError, errorMessage } from '../../base/errors.ts'

/** An error raised by the engine, split into its parts. */
export interface EngineFailure {
  /**
   * DuckDB's exception type: Parser, Binder, Catalog, Conversion, Permission, Out of Memory, IO,
   * INTERRUPT, …
   */
  readonly kind: string
  readonly message: string
  /** UTF-8 bytes into the statement; null when the engine did not say. */
  readonly positionBytes: number | null
}

export function readFailure(error: unknown): EngineFailure {
  const text = errorMessage(error)
  const brace = text.indexOf('{')
  if (brace !== -1) {
    const fields = parseObject(text.slice(brace))
    if (fields !== null && typeof fields.exception_message === 'string') {
      const position = Number(fields.position ?? Number.NaN)
      return {
        kind: String(fields.exception_type ?? 'Unknown'),
        message: fields.exception_message,
        positionBytes: Number.isSafeInteger(position) && position >= 0 ? position : null,
      }
    }
  }
  const prefix = /^([A-Z][A-Za-z ]*?) Error: /.exec(text)
  return {
    kind: prefix?.[1] ?? 'Unknown',
    message: prefix === null ? text : text.slice(prefix[0].length),
    positionBytes: null,
  }
}

function parseObject(text: string): Record<string, unknown> | null {
  const value = parseJson(text)
  return typeof value === 'object' ? (value as Record<string, unknown> | null) : null
}

/** `details`: kind, and where known position (characters from 0), line and column (from 1). */
export function sqlError(failure: EngineFailure, sql: string, nextStep?: string): MeshError {
  const details: Record<string, string | number> = { kind: failure.kind }
  const position =
    failure.positionBytes === null ? null : characterPosition(sql, failure.positionBytes)
  if (position !== null) {
    const before = sql.slice(0, position)
    const line = before.split('\n').length
    Object.assign(details, { position, line, column: position - before.lastIndexOf('\n') })
  }
  const resource = exhaustedResource(failure)
  if (resource !== null) return sqlError({ ...failure, kind: resource }, sql, nextStep)
  if (isConflict(failure)) {
    // An UPDATE deletes the old row, too.
    const message = failure.message.replace(
      'tuple deletion!',
      'a row that a concurrent transaction has changed',
    )
    return new MeshError('ERR_TRANSACTION_CONFLICT', message, { details })
  }
  // DuckDB's message goes on to suggest a setting that clients cannot change.
  if (failure.kind === 'Invalid Input' && failure.message.startsWith('Division by zero'))
    return new MeshError('ERR_SQL', 'Out of Range Error: division by zero', {
      details: { ...details, kind: 'Out of Range' },
      nextStep: 'Divide by NULLIF(divisor, 0) to get NULL instead.',
    })
  const step = nextStep ?? NEXT_STEPS[failure.kind]
  return new MeshError('ERR_SQL', `${failure.kind} Error: ${failure.message}`, {
    details,
    ...(step === undefined ? {} : { nextStep: step }),
  })
}

const NEXT_STEPS: Readonly<Record<string, string>> = {
  'Out of Memory': 'Ask for less at once, or give the engine more memory on that node.',
  IO: 'Look at the files and the disk of the node that ran it.',
  Permission:
    'A query reaches only the tables of its database; files, settings and extensions are closed to it.',
}

function characterPosition(sql: string, bytes: number): number | null {
  const encoded = new TextEncoder().encode(sql)
  return bytes > encoded.length ? null : new TextDecoder().decode(encoded.subarray(0, bytes)).length
}

export function isInterrupt(failure: EngineFailure): boolean {
  return failure.kind.toUpperCase() === 'INTERRUPT'
}

/**
 * DuckDB reports each failed commit as an error of the transaction. Returns the kind of its cause
 * if that is the disk or the memory, which a retry would not cure.
 */
function exhaustedResource({ kind, message }: EngineFailure): 'IO' | 'Out of Memory' | null {
  if (kind !== 'TransactionContext') return null
  const cause = /^Failed to commit: (?:[A-Za-z ]+ Error: )?(.*)/s.exec(message)?.[1] ?? ''
  if (/^(?:could not|cannot|failed to) (?:\w+ ){1,4}file\b/i.test(cause)) return 'IO'
  return /^(?:could not|failed to) (?:allocate|pin|offload) /i.test(cause) ? 'Out of Memory' : null
}

/**
 * Whether optimistic concurrency control ended the transaction: another one wrote the same rows, or
 * changed the same table, first.
 */
function isConflict({ kind, message }: EngineFailure): boolean {
  return kind === 'TransactionContext' && !message.includes('transaction is aborted')
}

/** Whether the statement tried to write to a read-only database, as a view or a macro may do. */
export function isReadOnlyViolation({ message }: EngineFailure): boolean {
  return /^Cannot (?:write to|execute statement of type) .* in read-only mode!?$/s.test(message)
}
