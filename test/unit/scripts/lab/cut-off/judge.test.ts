import { expect, it } from 'vitest'
import { judgeCuts } from '../../../../../scripts/lab/cut-off/judge.ts'
import type { Read } from '../../../../../scripts/lab/patroni/events.ts'

const cut = { startedMs: 1_000, repairedMs: 9_000, endedMs: 10_000 }
const refusal = '57P03 this node is cut off from the primary of orders'

it.each<[string, Partial<Read>, string[]]>([
  ['is current', { foundAtPort: 1 }, []],
  ['is refused with the cause', { failure: refusal }, []],
  ['is stale', {}, ['staleReads']],
  ['fails without the cause', { failure: 'connection closed' }, ['failedReads']],
  ['is refused late', { failure: refusal, endedMs: 8_000 }, ['hungRequests']],
  ['is refused elsewhere', { failure: refusal, node: 'db1' }, ['failedReads', 'cutsWithoutReads']],
  [
    'is refused after the recovery',
    { failure: refusal, startedMs: 11_000, endedMs: 11_005 },
    ['failedReads', 'cutsWithoutReads'],
  ],
])('judges a read that %s', (_, fields, rules) => {
  const read: Read = {
    ...{ type: 'read', id: 1, node: 'db2', client: 'simple', startedMs: 2_000, endedMs: 2_005 },
    ...{ failure: null, foundAtPort: null, ...fields },
  }
  const warmUp = { startedMs: 0, endedMs: 500 }
  const { violations } = judgeCuts({ events: [read], warmUp, rows: [], balance: 0, nodes: [] }, [
    cut,
  ])
  expect(violations.map((line) => line.split(',')[0])).toEqual(rules)
})
