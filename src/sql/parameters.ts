/** Replaces parameters in the text of a statement. */
import { outlineSql } from './outline.ts'

/** `replace` gets the name behind `$`, and returns null for one that stays. */
export function replaceParameters(sql: string, replace: (name: string) => string | null): string {
  const parts: string[] = []
  let from = 0
  const { tokens } = outlineSql(sql)
  for (const [index, { kind, text, start }] of tokens.entries()) {
    const next = tokens[index + 1]
    if (kind !== 'mark' || text !== '$' || next?.start !== start + 1) continue
    const name = /^\w+/.exec(sql.slice(next.start))?.[0] ?? ''
    const replacement = replace(name)
    if (replacement === null) continue
    parts.push(sql.slice(from, start), replacement)
    from = next.start + name.length
  }
  return parts.join('') + sql.slice(from)
}
