import { describe, expect, it } from 'vitest'
import {
  contentsText,
  differencesOf,
  differenceView,
} from '../../../../src/databases/copies/difference-views.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { differingOrders } from '../../../support/differing-copies.ts'

const content = (digest: string | null, ...nodes: string[]) => ({ digest, isMissing: false, nodes })
const missing = (...nodes: string[]) => ({ digest: null, isMissing: true, nodes })

describe('differences between copies', () => {
  it('name nodes instead of PeerIds', () => {
    const view = differenceView(
      {
        database: 'users',
        table: 'orders',
        contents: [
          { digest: 'aaaaaa', isMissing: false, peerIds: ['1'] },
          { digest: 'bbbbbb', isMissing: false, peerIds: ['2'] },
        ],
        sinceMs: 1_000,
      },
      { clock: new VirtualClock(), nameOf: (peerId) => (peerId === '1' ? 'near' : 'far') },
    )
    expect(view).toEqual(differingOrders)
  })

  it.each([
    [
      [content('x', 'a', 'b'), content('y', 'c'), content('z', 'd')],
      'has other rows or columns on c and d than on a and b',
    ],
    [[missing('c'), content(null, 'a'), content('x', 'b')], 'is missing on c'],
    [
      [content('x', 'a'), missing('b', 'c'), content('y', 'd')],
      'is missing on b and c, and has other rows or columns on d than on a',
    ],
  ])('are one phrase: %#', (contents, text) => {
    expect(contentsText(contents)).toBe(text)
  })

  it('are found from the side of one node', () => {
    const found = [differingOrders, { ...differingOrders, database: 'other', table: 'prices' }]
    expect(differencesOf('far', 'users', found)).toEqual({ tables: ['orders'], nodes: ['near'] })
    expect(differencesOf('third', 'users', found)).toEqual({ tables: [], nodes: [] })
  })
})
