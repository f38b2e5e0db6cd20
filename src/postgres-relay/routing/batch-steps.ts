/** Tells from the first words of a statement what it means for the level of its batch. */
import { SqlLexer } from '../../sql/lexer.ts'

/** `chain` ends a block and begins the next. `no-data` reads no rows. */
export type BatchStep = 'begin' | 'end' | 'chain' | 'to-savepoint' | 'no-data' | 'data'

const ENDS: ReadonlySet<string> = new Set(['COMMIT', 'END', 'ROLLBACK', 'ABORT'])
const NO_DATA: ReadonlySet<string> = new Set('SET RESET SHOW DISCARD SAVEPOINT RELEASE'.split(' '))

export function batchStepOf(sql: string): BatchStep {
  const lexer = new SqlLexer(sql, 'postgres')
  if (lexer.next() === null) return 'no-data'
  const first = lexer.keyword
  if (first === 'BEGIN' || first === 'START') return 'begin'
  if (!ENDS.has(first)) return NO_DATA.has(first) ? 'no-data' : 'data'
  for (let last = first; lexer.next() !== null; last = lexer.keyword) {
    if (lexer.keyword === 'TO') return 'to-savepoint'
    if (last === 'AND' && lexer.keyword === 'CHAIN') return 'chain'
  }
  return 'end'
}
