/** Turns the statements of a program into SQL. */
import { OTHERS, READS, type Statement } from './programs.ts'

export interface Values {
  readonly isInBlock: boolean
  /** The row that a write inserts. */
  readonly row: number
  readonly position: string
}

export function textOf(statement: Statement, { isInBlock, row, position }: Values): string {
  const set = (spelling: string, name: string, value: string) =>
    `SET ${isInBlock ? 'LOCAL ' : ''}${spelling.replace('%', name)} = '${value}'`
  switch (statement.kind) {
    case 'read':
      return READS[statement.what]
    case 'other':
      return OTHERS[statement.what]
    case 'begin': {
      const isolation = statement.isRepeatable ? ' ISOLATION LEVEL REPEATABLE READ' : ''
      return `BEGIN${isolation}${statement.isReadOnly ? ' READ ONLY' : ''}`
    }
    case 'commit':
      return 'COMMIT'
    case 'write':
      return `INSERT INTO t VALUES (${row})`
    case 'set':
      return set(statement.spelling, statement.name, statement.value)
    case 'position':
      return `SHOW ${statement.spelling.replace('%', 'position')}`
    case 'after':
      return statement.spelling === 'set_config'
        ? `SELECT set_config('reedbase.after', '${position}', true)`
        : set(statement.spelling, 'after', position)
  }
}
