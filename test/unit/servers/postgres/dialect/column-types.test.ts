import { expect, it } from 'vitest'
import { LruMap } from '../../../../../src/base/core/lru-map.ts'
import { encodeDescription } from '../../../../../src/query-protocol/description.ts'
import { type Ask, ColumnTypes } from '../../../../../src/servers/postgres/dialect/column-types.ts'
import { VirtualClock } from '../../../../support/clock.ts'

const subject = { kind: 'type', name: 'mood' } as const
const ask: Ask = () =>
  Promise.resolve({
    ...encodeDescription({ parameters: [], columns: [] }),
    route: null,
    trailer: () => null,
  })

it('lets one statement renew an answer before it expires, and none use it afterwards', async () => {
  const clock = new VirtualClock()
  const startMs = clock.nowMs()
  const types = new ColumnTypes(new LruMap(8), 'shop', clock)
  const askersAt = (atMs: number) => {
    clock.advance(startMs + atMs - clock.nowMs())
    return [1, 2, 3].filter(() => types.known(subject) === undefined).length
  }
  await types.learn(subject, ask)
  expect([8_000, 9_500].map(askersAt)).toEqual([0, 1])
  await types.learn(subject, ask)
  expect([11_000, 19_000, 19_400, 19_600].map(askersAt)).toEqual([0, 1, 0, 3])
})
