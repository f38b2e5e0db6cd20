/** Finds a column in the constraints and indexes of its table, to rename it or drop them. */
import { sqlIdentifier } from '../quoting.ts'
import { type Token, tokenize } from '../tokens.ts'
import { isSameName, type Table } from './table.ts'

type Definitions = Pick<Table, 'constraints' | 'indexes'>

/** Returns the positions of the tokens that name the column, and not a type or a function. */
export function usesOf(tokens: readonly Token[], column: string): number[] {
  return tokens.flatMap(({ kind, text }, at) => {
    const [before, after] = [tokens[at - 1], tokens[at + 1]]
    const isName = (kind === 'word' || kind === 'name') && isSameName(text, column)
    const isType = before?.text === '::' || before?.text === 'as' || after?.kind === 'string'
    return isName && !isType && after?.text !== '(' ? [at] : []
  })
}

export function usesColumn(expression: string, column: string): boolean {
  return usesOf(tokenize(expression), column).length > 0
}

export function withColumnRenamed(expression: string, from: string, to: string): string {
  const tokens = tokenize(expression)
  return usesOf(tokens, from).reduceRight((text, at) => {
    const { start, end } = tokens[at] as Token
    return text.slice(0, start) + sqlIdentifier(to) + text.slice(end)
  }, expression)
}

export function withNameChanged(names: readonly string[], from: string, to: string): string[] {
  return names.map((name) => (isSameName(name, from) ? to : name))
}

export function renameUsesOfColumn(table: Definitions, from: string, to: string): void {
  const inSql = (sql: string): string => withColumnRenamed(sql, from, to)
  for (const constraint of table.constraints) {
    constraint.columns = withNameChanged(constraint.columns, from, to)
    if (constraint.expression !== undefined) constraint.expression = inSql(constraint.expression)
  }
  for (const index of table.indexes) {
    for (const key of index.keys) key.sql = inSql(key.sql)
    if (index.predicate !== null) index.predicate = inSql(index.predicate)
  }
}

export function dropUsesOfColumn(table: Definitions, column: string): void {
  table.constraints = table.constraints.filter(
    ({ columns }) => !columns.some((name) => isSameName(name, column)),
  )
  table.indexes = table.indexes.filter(
    ({ keys, predicate }) =>
      ![predicate ?? '', ...keys.map(({ sql }) => sql)].some((sql) => usesColumn(sql, column)),
  )
}
