import { expect, it } from 'vitest'
import { LruMap } from '../../../../src/base/core/lru-map.ts'
import { encodeDescription } from '../../../../src/query-protocol/description.ts'
import { type Ask, ColumnTypes } from '../../../../src/postgres-emulation/dialect/column-types.ts'
import { VirtualClock } from '../../../support/clock.ts'

const subject = { kind: 'type', name: 'mood' } as const
const ask: Ask = () =>
  Promise.resolve({
    ...encodeDescription({ parameters: [], columns: [] }),
    route: null,
    trailer: () => null,
  })

it.each([
  ['keeps an answer at any age, also for transactions', false],
  ['asks again where a copy of an older version would not check the answer', true],
])('%s', async (_, isOlder) => {
  const clock = new VirtualClock()
  const types = new ColumnTypes({
    shared: new LruMap(8),
    sharedNames: new LruMap(8),
    changes: { count: 0 },
    database: 'shop',
    clock,
    hasOlderCopies: () => isOlder,
  })
  await types.learn(subject, ask)
  expect(types.known(subject)).toBeDefined()
  types.handleTransaction(true)
  expect(types.known(subject) === undefined).toBe(isOlder)
  types.handleTransaction(false)
  clock.advance(11_000)
  expect(types.known(subject) === undefined).toBe(isOlder)
})
