import { expect, it } from 'vitest'
import { refusalError } from '../../../../src/queries/placement/refusal-error.ts'

it("gives a copy's own reason before the router's", async () => {
  const database = {
    listed: [],
    local: null,
    unreadyReasons: async () => ['db1: password authentication failed.'],
  }
  const error = await refusalError(
    { databases: { get: () => database }, self: { name: 'app' } } as never,
    { code: 'ERR_NO_HEALTHY_PEER', explanation: { reason: 'No copy is ready' } } as never,
    { request: { database: 'shop', visited: [] }, hints: {}, isLast: true } as never,
  )
  expect(error.message).toBe('db1: password authentication failed. No copy is ready')
})
