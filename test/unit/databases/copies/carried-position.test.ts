import { expect, it } from 'vitest'
import type { MeshError } from '../../../../src/base/errors.ts'
import { checkCarried } from '../../../../src/databases/copies/carried-position.ts'
import { VirtualClock } from '../../../support/clock.ts'

const NOW = '7/2/0/90'

/** The primary gives each of these answers once, and then keeps to the last. */
async function verdictOn(text: string, positions: Array<string | null>, fates: string[]) {
  const clock = new VirtualClock()
  const next = <T>(answers: T[]) =>
    Promise.resolve(answers.length > 1 ? answers.shift() : answers[0])
  const database = {
    ...{ name: 'shop', local: null, nearestCopy: () => undefined },
    questions: { primaryCopy: () => ({ fateOf: () => next(fates) }) },
    reads: {
      positions: { isSuperseded: () => true, currentOfPrimary: '', sample: () => next(positions) },
    },
  }
  const verdict = checkCarried(database as never, text, {
    clock,
    signal: new AbortController().signal,
  }).catch(
    ({ code, nextStep }: MeshError) => `${code}${/write again/.test(nextStep ?? '') ? '!' : ''}`,
  )
  for (let step = 0; step < 70; step++) await clock.pass(100)
  return await verdict
}

it.each([
  ['7/1/0/50', [NOW], ['there'], NOW],
  ['7/1/0/50', [null, null, NOW], ['unknown', 'there'], NOW],
  ['7/1/0/50', [NOW], ['unknown', 'lost'], 'ERR_WRITE_LOST!'],
  ['7/1/0/50', [NOW], ['unknown'], 'ERR_TOO_STALE'],
  ['7/1/0/50', [null], [], 'ERR_TOO_STALE'],
  ['7/3/0/50', [NOW], [], 'ERR_OPTION_INVALID'],
  ['8/1/0/50', [NOW], [], 'ERR_OPTION_INVALID'],
])('%s, at a primary that says %j and %j: %s', async (text, positions, fates, verdict) => {
  expect(await verdictOn(text, positions, fates)).toBe(verdict)
})
