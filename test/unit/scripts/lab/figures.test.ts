import { describe, expect, it } from 'vitest'
import { compare, drawRows, type Figure, median, worst } from '../../../../scripts/lab/figures.ts'

function verdict(ours: Partial<Figure> | null, theirs: Partial<Figure> | null): string | undefined {
  const list = (figure: Partial<Figure> | null): Figure[] =>
    figure === null ? [] : [{ name: 'kill', unit: 'ms', value: 0, ...figure }]
  return compare(
    new Map([
      ['mesh', list(ours)],
      ['serf', list(theirs)],
    ]),
  )[0]?.verdict
}

describe('verdicts', () => {
  it('accept a figure equal to its target', () => {
    expect(verdict({ value: 1000, target: 1000 }, null)).toBe('met')
    expect(verdict({ value: 1001, target: 1000 }, null)).toBe('MISSED')
  })

  it('fail without a figure', () => {
    expect(verdict({ value: Infinity, target: 1000 }, { value: Infinity })).toBe('MISSED')
  })

  it('compare with Serf in the same run only', () => {
    expect(verdict({ value: 300, target: { timesSerf: 2 } }, { value: 155 })).toBe('met')
    expect(verdict({ value: 320, target: { timesSerf: 2 } }, { value: 155 })).toBe('MISSED')
    expect(verdict({ value: 320, target: { timesSerf: 2 } }, null)).toBe('not compared')
  })

  it("do not apply to Serf's own figures", () => {
    expect(verdict(null, { value: 7000, target: 1000 })).toBe('')
    expect(verdict({ value: 7000 }, { value: 7000 })).toBe('')
  })
})

it('use the median of an even number of values', () => {
  expect(median([9, 1, 5])).toBe(5)
  expect(median([4, 1, 9, 2])).toBe(3)
  expect(worst([])).toBe(0)
  expect(worst([2, Infinity])).toBe(Infinity)
})

it('are shown with their targets', () => {
  const drawn = drawRows([
    { name: 'idle', unit: '%', target: 1, mesh: 0.5, serf: Infinity, verdict: 'met' },
  ])
  expect(drawn).toMatch(/idle .* at most 1\.00 % .* 0\.50 % .* never .* met/)
})
