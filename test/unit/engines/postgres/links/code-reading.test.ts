import { expect, it } from 'vitest'
import { CodeReading } from '../../../../../src/engines/postgres/links/code-reading.ts'

it("shares a session's question with those whose statements had ended before it", async () => {
  const reading = new CodeReading()
  const before = reading.nextStep()
  expect(reading.readAfter(before)).toBeNull()
  const asked = reading.handleAsked()
  const after = reading.nextStep()
  const waiting = reading.readAfter(before)
  expect([waiting === null, reading.readAfter(after)]).toEqual([false, null])
  reading.add(asked, 'v1')
  await waiting
  expect([reading.versionAfter(before), reading.versionAfter(after)]).toEqual(['v1', null])
})
