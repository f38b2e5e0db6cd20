import { expect, it } from 'vitest'
import { failureOf } from '../../../../../scripts/lab/counters/errors.ts'
import { type Change, judge } from '../../../../../scripts/lab/counters/judge.ts'

const TRANSFER: Change = {
  ...{ id: 7, kind: 'port', host: 0, way: 'transfer', isSingle: true, calledAt: '' },
  ...{ outcome: 'acknowledged', failure: null },
  additions: [
    { table: 'accounts', column: 'a', key: 0, amount: -5 },
    { table: 'accounts', column: 'a', key: 1, amount: 5 },
  ],
}

type Account = readonly [total: number, ids: string]
const KEPT: readonly Account[] = [
  [-5, ' 7'],
  [5, ' 7'],
]
const NOT_KEPT: readonly Account[] = [
  [0, ''],
  [0, ''],
]

function failed(outcome: Change['outcome'], code: string): Partial<Change> {
  return { outcome, failure: failureOf(Object.assign(new Error('failed'), { code })) }
}

it.each<[string, Partial<Change>, readonly Account[], string[]]>([
  ['a kept change', {}, KEPT, []],
  ['an unknown outcome that is kept', failed('unknown', '40003'), KEPT, []],
  ['an unknown outcome that is not kept', failed('unknown', '40003'), NOT_KEPT, []],
  ['a lost change', {}, NOT_KEPT, ['acknowledged and lost']],
  ['a kept timeout', failed('rolled back', '57014'), KEPT, ['rolled back and kept']],
  [
    'a repeated change',
    {},
    [
      [-10, ' 7 7'],
      [10, ' 7 7'],
    ],
    ['kept twice or in part'],
  ],
  [
    'half a transfer',
    {},
    [
      [-5, ' 7'],
      [0, ''],
    ],
    ['kept twice or in part', 'wrong sum of the accounts'],
  ],
  [
    'a stale read',
    {},
    [
      [-4, ' 7'],
      [4, ' 7'],
    ],
    ['wrong totals', 'wrong totals'],
  ],
  [
    'a conflict of a single statement',
    failed('rolled back', '40001'),
    NOT_KEPT,
    ['single statements with a conflict'],
  ],
  [
    'a conflict of a transaction',
    { ...failed('rolled back', '40001'), isSingle: false },
    NOT_KEPT,
    [],
  ],
  ['a duplicate key', failed('rolled back', '23505'), NOT_KEPT, ['unexpected errors']],
])('judges %s', (_name, change, accounts, expected) => {
  const counters = accounts.map(([total, ids], key) => ({ name: `accounts.a ${key}`, total, ids }))
  const { violations } = judge([{ ...TRANSFER, ...change }], counters)
  expect(violations.map((violation) => violation.split(':')[0])).toEqual(expected)
})
