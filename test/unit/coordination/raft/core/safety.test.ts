import { expect, it } from 'vitest'
import { runHistory } from './histories.ts'

const HISTORIES = 300

it(`consensus stays safe and recovers in ${HISTORIES} random histories`, () => {
  const failures: string[] = []
  for (let seed = 1; seed <= HISTORIES; seed++)
    try {
      runHistory(seed)
    } catch (error) {
      failures.push(`seed ${seed}: ${(error as Error).message}`)
    }
  expect(failures).toEqual([])
})
