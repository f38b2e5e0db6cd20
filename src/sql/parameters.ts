/** Replaces the parameters `$1` and `$name` in the text of a statement. */
import { type Dialect, SqlLexer } from './lexer.ts'

/** `replace` gets the name after `$`, and returns null to leave the parameter as it is. */
export function replaceParameters(
  sql: string,
  dialect: Dialect,
  replace: (name: string) => string | null,
): string {
  const lexer = new SqlLexer(sql, dialect)
  let text = ''
  let from = 0
  let dollarEnd = -1
  while (lexer.next() !== null) {
    const isNamed = lexer.kind === 'word' && lexer.start === dollarEnd
    if (lexer.isMark('$')) dollarEnd = lexer.end
    if (!isNamed && lexer.kind !== 'parameter') continue
    const dollar = isNamed ? lexer.start - 1 : lexer.start
    const replacement = replace(sql.slice(dollar + 1, lexer.end))
    if (replacement === null) continue
    text += sql.slice(from, dollar) + replacement
    from = lexer.end
  }
  return text + sql.slice(from)
}
