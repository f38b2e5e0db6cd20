import { expect, it } from 'vitest'
import { NameAddresses } from '../../../../../src/engines/postgres/list/name-addresses.ts'

it('lists one address for each server, once a name has two servers', async () => {
  const name = new NameAddresses()
  let nowMs = 0
  const find = (servers: Record<string, string | null>): Promise<unknown> =>
    name.find((nowMs += 5_000), {
      lookUp: () => Promise.resolve(Object.keys(servers)),
      identify: (address) => Promise.resolve(servers[address] ?? null),
    })
  expect(await find({ b: 'one', c: null })).toBeNull()
  expect(await find({ b: 'restarted', c: 'restarted' })).toBeNull()
  expect(await find({ b: 'one', c: 'one', d: 'two' })).toEqual(['b', 'd'])
  expect(await find({ a: 'two', b: 'one', d: 'two', e: null })).toEqual(['b', 'd', 'e'])
  expect(await find({})).toEqual(['b', 'd', 'e'])
  expect(await find({ d: 'two' })).toEqual(['d'])
})
