import { expect, it } from 'vitest'
import { layOut } from '../../../../../scripts/lab/large/layout.ts'

it.each([
  [100, 10],
  [60, 1],
  [3, 10],
])('lets whole processes hold one of %i nodes, and a third of them', (nodes, perProcess) => {
  const { processes, starts, thirdFrom } = layOut(nodes, perProcess)
  expect(processes.flat()).toEqual(Array.from({ length: nodes }, (_, node) => node))
  expect(Math.max(...processes.map(({ length }) => length))).toBeLessThanOrEqual(perProcess)
  expect(new Set(starts.map(({ node }) => node)).size).toBe(nodes)
  expect(starts.every(({ host, node }) => processes[host]?.includes(node))).toBe(true)
  expect(processes.at(-1)).toEqual([nodes - 1])
  expect(processes.slice(thirdFrom).flat()).toHaveLength(Math.floor(nodes / 3))
})
