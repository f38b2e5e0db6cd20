import { expect, it } from 'vitest'
import { Habit, Habits } from '../../../../../src/engines/duckdb/conflicts/habits.ts'

it('runs a new kind of transaction alone, and for good once a conflict could hurt it', () => {
  const habit = new Habit()
  const kinds = [false, true, false, false].map((isExposed) => {
    const { kind } = habit.turnAt(0)
    habit.handleEnded(0, 5, isExposed)
    return kind
  })
  expect(kinds).toEqual(['alone', 'shared', 'alone', 'alone'])
})

it('lets nobody wait for slow ones, until one of them fails', () => {
  const habit = new Habit()
  habit.handleEnded(0, 60_000, true)
  expect(habit.turnAt(0).kind).toBe('alone')
  for (let count = 0; count < 3; count++) habit.handleEnded(0, 300, true)
  expect(habit.turnAt(0)).toEqual({ kind: 'shared', forMs: 0 })
  habit.handleFailed(0)
  expect(habit.turnAt(1)).toEqual({ kind: 'alone', forMs: 1_000 })
  expect(habit.turnAt(60_000)).toEqual({ kind: 'alone', forMs: 250 })
})

it('ignores the strings of a first statement', () => {
  const habits = new Habits()
  expect(habits.of("INSERT INTO t VALUES (f(), 'a')")).toBe(
    habits.of("INSERT INTO t VALUES (f(), 'b')"),
  )
  expect(habits.of('DELETE FROM t')).not.toBe(habits.of('DELETE FROM u'))
})
