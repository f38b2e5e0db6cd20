import { expect, it } from 'vitest'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'

const labelsOf = (labels: unknown): unknown => parseNodeOptions({ labels }, '/').labels

it('reads labels from a mapping and from a list, in the order of the keys', () => {
  expect(labelsOf({ tier: 2, gpu: 'a100', ssd: null })).toEqual({ gpu: 'a100', ssd: '', tier: '2' })
  expect(labelsOf(['tier=2', 'gpu'])).toEqual({ gpu: '', tier: '2' })
})

it('refuses two values for one key and names the form of a label', () => {
  expect(() => labelsOf(['gpu=a', 'gpu=b'])).toThrow(/labels.*gpu.*twice/)
  expect(() => labelsOf({ 'a b': 'c' })).toThrow(/labels is "a b=c"; it takes key=value/)
})

it('says how to give several labels', () => {
  expect(() => labelsOf(['gpu=no,rack=7'])).toThrow(/repeat --label for each/)
})
