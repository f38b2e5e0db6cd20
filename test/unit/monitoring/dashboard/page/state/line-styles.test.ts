import { expect, it } from 'vitest'
import { LineStyles } from '../../../../../../src/monitoring/dashboard/page/state/line-styles.ts'

it('gives a node one style in all charts, and keeps it when others leave', () => {
  const styles = new LineStyles()
  expect(styles.choose('latency', ['two', 'three'])).toEqual([1, 2])
  expect(styles.choose('cpu', ['one', 'two', 'three'])).toEqual([3, 1, 2])
  expect(styles.choose('latency', ['three'])).toEqual([2])
  expect(styles.choose('cpu', ['one', 'three', 'four'])).toEqual([3, 2, 1])
})
