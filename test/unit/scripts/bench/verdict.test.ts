import { expect, it } from 'vitest'
import { judge } from '../../../../scripts/bench/verdict.ts'

it.each([
  ['lower', 11.9, 5, 'MISSED', false],
  ['lower', 12.1, 20, 'met', true],
  ['higher', 8.4, 20, 'MISSED', false],
  ['higher', 8.3, 5, 'met', true],
  ['lower', NaN, 5, 'MISSED', true],
] as const)(
  'tells a loss from a miss where %s is better: %d',
  (better, value, target, word, isLoss) => {
    expect(judge('cost', value, { better, baseline: 10, target })).toEqual({
      text: `cost: ${value}, baseline 10, target ${target} ${word}`,
      isLoss,
    })
  },
)
