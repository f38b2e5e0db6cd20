/**
 * Stands in for the facts of a text that the parser refuses. The server may have another grammar,
 * so the text counts as a write, and the primary judges it.
 */
import { dependsOnStringSetting } from '../../../sql/lexer.ts'
import { fromFirstToken, splitAtSemicolons } from '../../../sql/statements.ts'
import type { StatementFacts } from './statement-facts.ts'

/** The first words of statements that may return rows. */
const QUERY = /^(?:\(|(?:select|with|values|table|insert|update|delete|merge|explain)\b)/i
/** The first words of other statements that the policy lets pass. */
const COMMAND =
  /^(?:create|alter(?=\s+(?!system\b)\w)|drop|truncate|grant|revoke|comment|security|call|refresh|analy[sz]e|vacuum|reindex|cluster|reassign|import|notify)\b/i
const TEMPORARY = /^create\s+(?:or\s+replace\s+)?(?:(?:global|local)\s+)?temp(?:orary)?\b/i

/** Returns null for a text that could hide what the policy refuses, such as COPY or COMMIT. */
export function factsOfUnparsed(sql: string): StatementFacts | null {
  if (dependsOnStringSetting(sql) && /;\s*\S/.test(sql)) return null
  const [text = '', ...others] = splitAtSemicolons(sql, 'postgres')
    .map((part) => fromFirstToken(part, 'postgres'))
    .filter((part) => part !== '')
  const isQuery = QUERY.test(text)
  if (others.length > 0 || !(isQuery || COMMAND.test(text))) return null
  return {
    statements: 1,
    kind: isQuery ? 'SelectStmt' : 'UnparsedStmt',
    isExplain: false,
    transactionStep: null,
    savepoint: null,
    writes: true,
    isTemporary: TEMPORARY.test(text),
    isLocal: false,
    hidesTables: true,
    functions: [],
    tables: [],
  }
}
