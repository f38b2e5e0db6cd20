import { describe, expect, it } from 'vitest'
import { CLOSED, NO_ANSWER } from './connection.ts'
import { generateScript, type LedgerStatement, type Script } from './faults/scripts.ts'
import { judge } from './faults/verdict.ts'

const statements: LedgerStatement[] = [
  { transaction: 1, text: 'BEGIN' },
  { transaction: 1, text: 'INSERT INTO entries VALUES (10)', keeps: 10 },
  { transaction: 1, text: 'INSERT INTO entries VALUES (11)', keeps: 11 },
  { transaction: 1, text: 'COMMIT', ends: 'commit' },
]
const script: Script = {
  ...generateScript(1, new Set()),
  requests: statements.map((statement) => ({ protocol: 'simple', statements: [statement] })),
}

const done = (tag: string): string[] => [`CommandComplete ${tag}`, 'ReadyForQuery T']
const failed = (code: string): string[] => [`ErrorResponse ${code}`, 'ReadyForQuery E']
const endingWith = (answer: string[]): string[][] => [
  done('BEGIN'),
  done('INSERT 0 1'),
  done('INSERT 0 1'),
  answer,
]

describe('the judge of the differential test', () => {
  it.each([
    [done('COMMIT'), [10, 11]],
    [done('ROLLBACK'), []],
    [failed('40001'), []],
    [failed('08007'), []],
    [failed('08007'), [10, 11]],
    [[CLOSED], []],
    [
      ['ErrorResponse 57P01', CLOSED],
      [10, 11],
    ],
  ])('accepts %j with the rows %j', (answer, rows) => {
    expect(judge(script, endingWith(answer), rows, false)).toBeNull()
  })

  it.each([
    [done('COMMIT'), [], 'reported as committed'],
    [done('COMMIT'), [10, 10, 11], 'twice'],
    [done('ROLLBACK'), [10, 11], 'reported as undone'],
    [failed('40001'), [10, 11], 'reported as undone'],
    [failed('08006'), [10, 11], 'reported as undone'],
    [['ErrorResponse 40001', CLOSED], [10, 11], 'reported as undone'],
    [failed('08007'), [11], 'alone'],
    [[NO_ANSWER], [], 'no answer'],
  ])('refuses %j with the rows %j', (answer, rows, reason) => {
    expect(judge(script, endingWith(answer), rows, false)).toContain(reason)
  })

  it('refuses a failure without a lost connection', () => {
    expect(judge(script, endingWith(failed('40001')), [], true)).toContain('no connection was lost')
  })
})
