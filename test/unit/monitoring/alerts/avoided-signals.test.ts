import { expect, it } from 'vitest'
import type { TroubleCode } from '../../../../src/databases/copies/core/trouble.ts'
import type { DatabaseCopyView } from '../../../../src/databases/views.ts'
import { avoidedSignals } from '../../../../src/monitoring/alerts/avoided-signals.ts'
import { avoidedCopy } from '../../../support/avoided-copy.ts'

function signalsOf(code: TroubleCode, changes: Partial<DatabaseCopyView> = {}) {
  const copy = { peerId: 'b', node: 'b', isLocal: false, role: 'replica', ready: true }
  const copies = [{ ...copy, engine: 'postgres', ...changes }]
  return avoidedSignals(
    'a',
    [avoidedCopy({ code })],
    [{ differences: [], name: 'shop', path: null, copies }],
  )
}

it('repeats the words of the list, and names the node to look at', () => {
  expect(signalsOf('damaged')).toEqual([
    {
      rule: 'copyAvoided',
      subject: 'shop at b',
      node: 'b',
      value: 1,
      detail: 'it is damaged (error 58P01), so reads go to c',
      remedy: 'Rebuild it.',
    },
  ])
  expect(signalsOf('damaged', { isListed: true })).toMatchObject([{ node: 'a' }])
})

it('leaves a lag to serverLag and followerLag, where one of them watches the copy', () => {
  expect(signalsOf('behind', { isListed: true })).toEqual([])
  expect(signalsOf('behind', { engine: 'duckdb' })).toEqual([])
  expect(signalsOf('behind')).toHaveLength(1)
})
