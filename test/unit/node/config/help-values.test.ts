/** Each example value of the help works by itself: no default refuses it. */
import { expect, it } from 'vitest'
import { followGiven } from '../../../../src/base/options/core/following-defaults.ts'
import { parseMembershipOptions } from '../../../../src/mesh/membership/core/options.ts'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { OPTION_TABLE } from '../../../../src/node/config/table.ts'
import { ROUTING_OPTION_TABLE } from '../../../../src/queries/routing/options.ts'

/** Returns the words of the help that the option itself reads as values. */
function valuesOf({ form, help }: (typeof OPTION_TABLE | typeof ROUTING_OPTION_TABLE)[number]) {
  const examples = /such as (.*)/.exec(help)?.[1] ?? ''
  const words = `${form.allowed} ${examples}`.split(/[,;.]?(?: |$)/)
  const isFree = form.read('anything', '/') !== null
  return isFree ? [] : [...new Set(words)].filter((word) => form.read(word, '/') !== null)
}

it('takes each end of a range, each choice and each example', () => {
  const refused: string[] = []
  let tried = 0
  for (const option of [...OPTION_TABLE, ...ROUTING_OPTION_TABLE])
    for (const value of valuesOf(option)) {
      const given = 'listMax' in option ? [value] : value
      const tree = option.key
        .split('.')
        .reduceRight<unknown>((inner, key) => ({ [key]: inner }), given)
      tried++
      try {
        // The machines check their options once more.
        parseMembershipOptions(parseNodeOptions(tree as object, '/').membership)
      } catch (error) {
        refused.push(`${option.key}: ${value}: ${(error as Error).message}`)
      }
    }
  expect(refused).toEqual([])
  expect(tried).toBeGreaterThan(250)
})

it.each([
  [{ high: 4 }, { low: 2, middle: 2, high: 4 }],
  [{ low: 30 }, { low: 30, middle: 30, high: 60 }],
  [
    { low: 3, high: 4 },
    { low: 3, middle: 3, high: 4 },
  ],
  [{ middle: 7 }, { low: 5, middle: 7, high: 20 }],
])('moves only the defaults that are in the way of %j', (given, expected) => {
  const moved = followGiven({ low: 5, middle: 10, high: 20, ...given }, (name) => name in given, [
    ['middle', 'high', 'strict'],
    ['low', 'middle'],
  ])
  expect(moved).toEqual(expected)
})
