import { expect, it } from 'vitest'
import { createCache } from '../../../../src/base/core/cache.ts'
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

it('keeps an answer at any age, also for transactions', async () => {
  const clock = new VirtualClock()
  const types = new ColumnTypes({
    shared: createCache(8),
    sharedNames: createCache(8),
    changes: { count: 0 },
    database: 'shop',
    clock,
  })
  await types.learn(subject, ask)
  expect(types.known(subject)).toBeDefined()
  types.handleTransaction(true)
  expect(types.known(subject)).toBeDefined()
  types.handleTransaction(false)
  clock.advance(11_000)
  expect(types.known(subject)).toBeDefined()
})
