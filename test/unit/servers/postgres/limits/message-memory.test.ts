import { expect, it } from 'vitest'
import { MessageMemory } from '../../../../../src/servers/postgres/limits/message-memory.ts'

it('is taken from the client that holds most when all hold too much', () => {
  const memory = new MessageMemory(10_000_000)
  const dropped: string[] = []
  const holder = (name: string) => ({ dropMessages: () => void dropped.push(name) })
  const [greedy, normal, small] = [holder('greedy'), holder('normal'), holder('small')]
  memory.hold(greedy, 8_000_000)
  memory.hold(small, 1_000)
  memory.hold(normal, 1_900_000)
  expect(dropped).toEqual([])
  memory.hold(normal, 2_500_000)
  expect(dropped).toEqual(['greedy'])
  memory.hold(normal, 0)
  expect(memory.bytes).toBe(0)
})
