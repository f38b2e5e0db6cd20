import { describe, expect, it } from 'vitest'
import { tableName } from '../../../../src/engines/files/tables/table-files.ts'
import { isInterrupt, readFailure, sqlError } from '../../../../src/engines/duckdb/sql-error.ts'

describe('table names', () => {
  it.each([
    ['flights-3m', 'flights_3m'],
    ['Sales 2024', 'sales_2024'],
    ['2024', '_2024'],
    ['Größe', 'größe'],
    ['a.b', 'a_b'],
    ['---', 'table'],
    ['x"; DROP', 'x_drop'],
  ])('%j becomes %j', (stem, name) => {
    expect(tableName(stem)).toBe(name)
  })
})

describe('engine failures', () => {
  it('are read with and without JSON', () => {
    expect(
      readFailure(new Error('{"exception_type":"Binder","exception_message":"no","position":"7"}')),
    ).toEqual({ kind: 'Binder', message: 'no', positionBytes: 7 })
    expect(
      readFailure(
        new Error('Parser Error: {"exception_type":"Parser","exception_message":"no {x}"}'),
      ),
    ).toEqual({ kind: 'Parser', message: 'no {x}', positionBytes: null })
    expect(readFailure(new Error('Out of Memory Error: could not {'))).toEqual({
      kind: 'Out of Memory',
      message: 'could not {',
      positionBytes: null,
    })
    expect(readFailure('Failed to query')).toEqual({
      kind: 'Unknown',
      message: 'Failed to query',
      positionBytes: null,
    })
    expect(isInterrupt({ kind: 'INTERRUPT', message: 'Interrupted!', positionBytes: null })).toBe(
      true,
    )
  })

  it('count positions in characters', () => {
    expect(
      sqlError({ kind: 'Binder', message: 'no', positionBytes: 9 }, "'ä€'\nx y").details,
    ).toEqual({ kind: 'Binder', position: 6, line: 2, column: 2 })
    expect(sqlError({ kind: 'Binder', message: 'no', positionBytes: 99 }, 'x').details).toEqual({
      kind: 'Binder',
    })
  })
})

describe('a failed commit', () => {
  it.each([
    ['Could not write file "a.wal": No space left on device', 'ERR_SQL'],
    ['failed to pin block of size 256.0 KiB', 'ERR_SQL'],
    [
      'PRIMARY KEY or UNIQUE constraint violation: duplicate key "file"',
      'ERR_TRANSACTION_CONFLICT',
    ],
  ])('with %s is %s', (cause, code) => {
    const message = `Failed to commit: ${cause}`
    const failure = { kind: 'TransactionContext', message, positionBytes: null }
    expect(sqlError(failure, 'COMMIT').code).toBe(code)
  })
})
