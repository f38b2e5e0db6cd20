import { expect, it } from 'vitest'
import { escapeFormula } from '../../../../src/query-protocol/results/value-text.ts'

it.each(['=1+1', '+cmd', '-2+3', '@SUM(A1)', '\t=1', '\r=1', '\n=1', '＝1', '＋1a', '-', '=5'])(
  'puts an apostrophe before %j',
  (text) => {
    expect(escapeFormula(text)).toBe(`'${text}`)
  },
)

it.each(['', 'Ada', '1=1', '-5', '+5', '-0.25', '-.5', '-1e-7', '+1.5E9', '2024-05-06'])(
  'leaves %j as it is',
  (text) => {
    expect(escapeFormula(text)).toBe(text)
  },
)
