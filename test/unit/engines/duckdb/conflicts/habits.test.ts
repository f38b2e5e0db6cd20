import { expect, it } from 'vitest'
import { Habit, Habits } from '../../../../../src/engines/duckdb/conflicts/habits.ts'

it('runs a new kind of transaction alone, and for good once a conflict could hurt it', () => {
  const habit = new Habit()
  const kinds = [false, true, false, false].map((isExposed) => {
    const kind = habit.turnAt(0).isAlone ? 'alone' : 'shared'
    habit.handleEnded(0, 5, isExposed)
    return kind
  })
  expect(kinds).toEqual(['alone', 'shared', 'alone', 'alone'])
})

it('lets nobody wait for slow ones', () => {
  const habit = new Habit()
  habit.handleEnded(0, 60_000, true)
  expect(habit.turnAt(0).isAlone).toBe(true)
  for (let count = 0; count < 3; count++) habit.handleEnded(0, 300, true)
  habit.handleContended(0)
  expect(habit.turnAt(0)).toMatchObject({ isAlone: false, forMs: 0 })
  expect(habit.turnAt(60_000)).toMatchObject({ isAlone: true, forMs: 250 })
})

it('runs those alone for a while whose locks have met', () => {
  const habit = new Habit()
  habit.handleEnded(0, 5, false)
  habit.handleContended(0)
  expect([9_999, 10_000].map((nowMs) => habit.turnAt(nowMs).isAlone)).toEqual([true, false])
})

it('ignores the strings of a first statement', () => {
  const habits = new Habits()
  expect(habits.of("INSERT INTO t VALUES (f(), 'a')")).toBe(
    habits.of("INSERT INTO t VALUES (f(), 'b')"),
  )
  expect(habits.of('DELETE FROM t')).not.toBe(habits.of('DELETE FROM u'))
})
