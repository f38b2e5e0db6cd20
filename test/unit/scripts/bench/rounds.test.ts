import { expect, it } from 'vitest'
import { compare } from '../../../../scripts/bench/rounds.ts'

/** Gives the figures in turn, and then the last one for ever. The first only warms up. */
const giving =
  (...figures: number[]) =>
  () =>
    Promise.resolve((figures.length > 1 ? figures.shift() : figures[0]) ?? NaN)

it.each([
  ['/s', 85, false],
  ['/s', 80, true],
  ['/s', 0, true],
  ['/s', NaN, true],
  ['ms', 119, false],
  ['ms', 121, true],
  ['ms', 50, false],
] as const)('judges 100 %s against %d: slower is %s', async (unit, current, isSlower) => {
  const measures = { release: giving(100), current: giving(current) }
  expect(await compare(measures, unit, 3)).toMatchObject([{ isLoss: isSlower }])
})

it('is not misled by two bad rounds, and not by one good round', async () => {
  const judge = (...current: number[]) =>
    compare({ release: giving(100), current: giving(0, ...current) }, '/s', 3)
  expect(await judge(50, 50, 100)).toMatchObject([
    { text: 'release 100 /s, current 100 /s, speed 1.00', isLoss: false },
  ])
  expect(await judge(200, 50)).toMatchObject([{ isLoss: true }])
})

it('swaps the build that goes first', async () => {
  const order: string[] = []
  const noting = (name: string) => () => Promise.resolve(order.push(name) && 1)
  await compare({ release: noting('r'), current: noting('c') }, 'ms', 2)
  expect(order.join('')).toBe('crrccr')
})
