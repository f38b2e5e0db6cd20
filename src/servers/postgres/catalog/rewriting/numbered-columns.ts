/** Refuses auto-numbered columns, which DuckDB supports only through a sequence. */
import { sqlString, sqlIdentifier } from '../../../../sql/quoting.ts'
import { MeshError } from '../../../../base/errors.ts'
import { StatementText } from './statement-text.ts'

const MENTION = /\b(?:(?:big|small)?serial|serial[248]|identity)\b/i
const SERIAL_TYPE = /^(?:(?:big|small)?serial|serial[248])$/

/** @throws MeshError ERR_SQL for a `CREATE TABLE` with a column of type SERIAL or AS IDENTITY */
export function checkNumberedColumns(sql: string): void {
  if (!MENTION.test(sql)) return
  const { tokens } = new StatementText(sql)
  const open = tokens.findIndex(({ text }) => text === '(')
  if (!tokens.slice(0, Math.max(open, 0)).some(({ text }) => text === 'table')) return
  let depth = 0
  let column = open + 1
  for (let at = open; at < tokens.length; at++) {
    const { kind, text } = tokens[at] as (typeof tokens)[number]
    if (text === '(') depth++
    else if (text === ')') depth--
    else if (text === ',' && depth === 1) column = at + 1
    if (depth !== 1 || kind !== 'word') continue
    const isSerial = at === column + 1 && SERIAL_TYPE.test(text)
    const isIdentity = text === 'identity' && tokens[at - 1]?.text === 'as'
    if (isSerial || isIdentity)
      throw unsupported(tokens[open - 1]?.text ?? '', tokens[column]?.text ?? '')
  }
}

function unsupported(table: string, column: string): MeshError {
  const sequence = `${table}_${column}_seq`
  const name = sqlIdentifier(sequence)
  return new MeshError('ERR_SQL', `DuckDB does not number the rows of column ${column} by itself`, {
    details: { kind: 'Not implemented', started: 'no' },
    nextStep: `Run CREATE SEQUENCE ${name}, and declare the column as BIGINT DEFAULT nextval(${sqlString(name)}).`,
  })
}
