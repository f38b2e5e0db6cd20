import { describe, expect, it } from 'vitest'
import type { TableNotice } from '../../../src/engines/file-tables.ts'
import { type ReadFile, silentDifference, type WrittenFile } from './verdict.ts'

const written: WrittenFile = {
  seed: 1,
  writer: 'csv',
  file: 't.csv',
  names: ['n'],
  kinds: ['decimal'],
  rows: [['1.50'], ['100'], ['9007199254740993']],
  damage: null,
}
const damaged = { ...written, damage: { kind: 'junk', line: 3, row: 1 } }

function read(cells: string[], notices: TableNotice[] = [], type = 'DOUBLE'): ReadFile {
  return { columns: [{ name: 'n', type }], rows: cells.map((cell) => [cell]), notices }
}

function doubt(line: number, isDoubt = true): TableNotice[] {
  return [{ kind: 'k', message: '', nextStep: null, file: 't.csv', line, column: null, isDoubt }]
}

describe('the judge of round trips', () => {
  it('accepts other spellings, and a damaged line that a warning names', () => {
    expect(silentDifference(written, read(['1.5', '1e+2', '9007199254740993']))).toBeNull()
    expect(silentDifference(damaged, read(['1.5', '9007199254740993'], doubt(3)))).toBeNull()
  })

  it.each([
    ['a rounded number', written, read(['1.5', '100', '9007199254740992']), 'in row 3'],
    ['a lost row', written, read(['1.5', '100']), '3 rows came back as 2'],
    ['numbers as text', written, read(written.rows.flat() as string[], [], 'VARCHAR'), 'became'],
    ['a warning elsewhere', damaged, read(['1.5', '9007199254740993'], doubt(4)), 'line 3'],
    ['a mere notice', damaged, read(['1.5', '9007199254740993'], doubt(3, false)), 'line 3'],
    ['rows lost with the damaged one', damaged, read(['1.5'], doubt(3)), '2 rows came back as 1'],
  ])('finds %s', (_, file, table, finding) => {
    expect(silentDifference(file, table)).toContain(finding)
  })
})
