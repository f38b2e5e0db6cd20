import { expect, it, vi } from 'vitest'
import { Calls } from '../../../../src/queries/two-phase/calls.ts'

const member = (state: string, probationUntilMs: number | null = null) => ({
  state,
  probationUntilMs,
})
const copy = (peerId: string, fields: object = {}) => ({
  peerId,
  role: 'primary',
  ready: true,
  member: member('alive'),
  ...fields,
})
const DOWN = copy('down', { member: member('failed') })
const UNREADY = copy('unready', { ready: false })

function setUp(copies: object[], states: Array<object | undefined> = []) {
  const request = vi.fn(({ peerId }: { peerId: string }) => Promise.resolve(peerId))
  const calls = new Calls({
    databases: { get: () => ({ local: null, candidates: () => copies }) },
    membership: {
      self: { peerId: 'self' },
      nameOf: String,
      members: { member: () => states.shift() },
    },
    messages: { product: { request } },
  } as never)
  return { calls, request }
}

it.each([
  [[copy('replica', { role: 'replica' }), DOWN, UNREADY, copy('ready')], 'ready'],
  [[DOWN, UNREADY], 'unready'],
  [[DOWN, copy('returned', { member: member('failed', 1) })], 'returned'],
  [[DOWN], 'down'],
  [[], 'ERR_NO_PRIMARY'],
])('asks the best primary among %j', async (copies, asked) => {
  expect(
    await setUp(copies)
      .calls.atPrimary('east', 'list', 'east')
      .catch(({ code }) => code as string),
  ).toBe(asked)
})

it.each([
  [[undefined], 0, 'left'],
  [[member('alive'), member('failed')], 1, 'left'],
  [[member('alive'), member('alive')], 1, 'silent'],
])(
  'judges a coordinator without an answer by its states %j',
  async (states, requests, presence) => {
    const { calls, request } = setUp([], [...states])
    request.mockRejectedValue(new Error('no answer'))
    expect([
      await calls.presence({ key: 'peer.1', version: 1 }),
      request.mock.calls.length,
    ]).toEqual([presence, requests])
  },
)
