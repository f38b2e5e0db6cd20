import { expect, it } from 'vitest'
import { answersOf, recordedAnswers } from './sql-answers.ts'

it('answers as the releases with DuckDB 1.5 did', async () => {
  const recorded = await recordedAnswers()
  const library = new URL('../../src/index.ts', import.meta.url)
  const statements = recorded.map(([sql]) => sql)
  expect(await answersOf(library, statements)).toEqual(recorded)
})
