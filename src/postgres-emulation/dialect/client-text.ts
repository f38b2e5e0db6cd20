/** Relates a translated statement, and its errors, to the text that the client wrote. */
import { MeshError } from '../../base/errors.ts'
import { findHintComments } from '../../sql/hint-comments.ts'
import { SqlLexer } from '../../sql/lexer.ts'
import type { StatementPlan } from '../catalog/types.ts'
import { SessionError } from '../../postgres-protocol/session-error.ts'
import { reportError } from '../engine-session/sql-states.ts'
import { unsupported } from './schema/draft.ts'
import { RULES } from './typed/functions/rules.ts'
import { ROUTINES } from './typed/overloads.ts'
import { GENERAL_HINT } from './typed/translate.ts'

/** Keeps the client's comments, which carry hints, and tags for the query log. */
export function withClientComments(translated: string, sql: string): string {
  if (!/\/\*|--/.test(sql)) return translated
  const hints = findHintComments(sql).starts
  const lexer = new SqlLexer(sql, 'postgres')
  let [before, after, hasBegun] = ['', '', false]
  while (lexer.nextWithComments() !== null) {
    const end = lexer.text.startsWith('--') ? '\n' : ' '
    if (lexer.kind !== 'comment') hasBegun = true
    else if (hasBegun && !hints.includes(lexer.start)) after += lexer.text + end
    else before += lexer.text + end
  }
  return `${before}${translated} ${after}`.trimEnd()
}

/** Maps a position in the translation to the first token of the client with the same text. */
export function originByToken(translated: string, sql: string): (position: number) => number {
  const textOf = ({ text }: SqlLexer): string => text.toLowerCase().replaceAll('"', '')
  return (position) => {
    const [failed, lexer] = [
      new SqlLexer(translated.slice(position), 'duckdb'),
      new SqlLexer(sql, 'postgres'),
    ]
    const wanted = failed.next() === null ? '' : textOf(failed).replace(/^main$/, 'public')
    while (lexer.next() !== null) if (textOf(lexer) === wanted) return lexer.start
    return 0
  }
}

/** Maps an error's position in a rewritten statement back to the client's statement. */
export function withClientPosition(
  error: unknown,
  { originOf }: Pick<StatementPlan, 'originOf'>,
): unknown {
  if (!(error instanceof MeshError) || originOf === undefined) return error
  const { position } = error.details
  if (typeof position !== 'number') return error
  return new MeshError(error.code, error.message, {
    nextStep: error.nextStep,
    details: { ...error.details, position: originOf(position) },
    cause: error,
  })
}

/** The translation has checked syntax, names and types, so these errors show a limit of DuckDB. */
const LIMITS = /^42(?:000|601|70[23]|804|883|P01)$/
/** Errors for values with which PostgreSQL still computes. */
const BEYOND_DUCKDB =
  /DECIMAL\(38|HUGEINT|INT128|left.shift|\b(?:inf|nan)\b|infinit|format specifier|overflow in division|cotangent|epoch seconds/i

const MISSING_FUNCTION = /Function with name (\S+) does not exist/

/** Whether PostgreSQL may have answered where DuckDB has failed. */
function isLimitOfDuckDb(error: MeshError, { typed, isParsed }: StatementPlan): boolean {
  const { C: code = '', M: message = '' } = reportError(error, 0)
  if (error.details['reason'] === 'text-column') return false
  const missing = MISSING_FUNCTION.exec(message)?.[1]
  if (missing !== undefined) return ROUTINES.has(missing)
  if (typed === undefined) return isParsed === true && code === '42601'
  if (message.includes('"exception_type":"INTERNAL"')) return true
  if (/^(?:Parser|Binder|Serialization)$/.test(String(error.details['kind'])))
    return LIMITS.test(code)
  return /^22(?!012)/.test(code) && BEYOND_DUCKDB.test(message)
}

/** Explains a missing function. DuckDB's own message would suggest an unrelated one. */
function missingFunction(name: string, { typed }: StatementPlan): Error {
  const isTranslated = ROUTINES.get(name)?.some((signature) => RULES.has(signature)) === true
  if (isTranslated && typed === undefined)
    return new SessionError(
      '0A000',
      `this statement runs as DuckDB's SQL, which lacks this use of ${name}()`,
      {
        hint: "Check its names and types, use only PostgreSQL's functions, and query the catalogue separately.",
      },
    )
  return unsupported(
    `the function ${name}${isTranslated ? ' with these arguments' : ''}`,
    GENERAL_HINT,
  )
}

/** Returns the error of a plan as its client gets it. */
export function errorOfPlan(error: unknown, plan: StatementPlan): unknown {
  if (!(error instanceof MeshError && error.code === 'ERR_SQL' && isLimitOfDuckDb(error, plan)))
    return withClientPosition(error, plan)
  const missing = MISSING_FUNCTION.exec(error.message)?.[1]
  if (missing !== undefined) return missingFunction(missing, plan)
  return new SessionError(
    '0A000',
    `DuckDB cannot run this statement: ${reportError(error, 0).M?.replace(/,"stack_trace.*/, '')}`,
    {
      hint: GENERAL_HINT,
    },
  )
}
