import { describe, expect, it } from 'vitest'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { pricePerGb, pricePerSecond } from '../../../../src/queries/routing/core/prices.ts'

const pricesOf = (price: object): ReturnType<typeof parseNodeOptions>['prices'] =>
  parseNodeOptions({ price }, '/').prices

describe('the prices of a node', () => {
  it('are absent unless one is set, and 0 is a price', () => {
    expect(parseNodeOptions({}, '/').prices).toBeUndefined()
    expect(pricesOf({ second: 0 })).toEqual({ perGb: null, perGbTo: [], perSecond: 0 })
  })

  it('depend on the destination, and are free within the datacenter', () => {
    const node = { datacenter: 'eu', prices: pricesOf({ gb: '0.02', gbTo: { 'us.1': 1e-7 } }) }
    expect(['eu', 'us.1', 'asia'].map((to) => pricePerGb(node, to))).toEqual([0, 1e-7, 0.02])
    expect(pricePerSecond(node)).toBeNull()
    expect(pricePerGb({ datacenter: 'eu' }, 'asia')).toBeNull()
  })

  it.each([
    { gb: -1 },
    { gb: '$1' },
    { second: Infinity },
    { gbTo: { us: 'much' } },
    { gbTo: ['0.02'] },
    { gbTo: ['us=1', 'us=2'] },
  ])('refuse %j', (price) => {
    expect(() => pricesOf(price)).toThrow(expect.objectContaining({ code: 'ERR_OPTION_INVALID' }))
  })
})
