import { describe, expect, it } from 'vitest'
import { CancelRequests } from '../../../../src/servers/postgres/cancel-requests.ts'
import { NO_ANSWER } from '../../../../src/servers/postgres/peer-questions.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

function mesh() {
  const clock = new VirtualClock()
  const ask = () => Promise.resolve(NO_ANSWER)
  const atOwner = new CancelRequests({ peerId: 'owner', peers: () => [], ask, clock })
  const owner = atOwner.keys
  const asked: string[] = []
  const requests = new CancelRequests({
    peerId: 'here',
    peers: () => ['bystander', 'owner'],
    ask: async (peerId, question) => {
      asked.push(peerId)
      const isCancelled =
        question.ask === 'cancel' &&
        (await atOwner.handleForwarded(
          { ...question, key: Buffer.from(question.key, 'hex') },
          false,
        ))
      return { ...NO_ANSWER, isCancelled }
    },
    clock,
  })
  return { clock, owner, asked, requests }
}

describe('a cancel request', () => {
  it('goes only to the node of its session, however many come', async () => {
    const { owner, asked, requests } = mesh()
    let cancelled = 0
    const key = owner.add(0, () => Promise.resolve(void cancelled++))
    await Promise.all(Array.from({ length: 100 }, () => requests.deliver(key)))
    expect(cancelled).toBe(100)
    expect(new Set(asked)).toEqual(new Set(['owner']))
  })

  it.each(['here', 'at a peer'])('ends when the server has it, for a session %s', async (where) => {
    const { owner, requests } = mesh()
    const arrival = Promise.withResolvers<void>()
    const key = (where === 'here' ? requests.keys : owner).add(0, () => arrival.promise)
    let isDelivered = false
    const delivered = requests.deliver(key).then(() => (isDelivered = true))
    await settle()
    expect(isDelivered).toBe(false)
    arrival.resolve()
    await delivered
  })

  it('stays here if its session is here, or its process ID is of no member', async () => {
    const { asked, requests } = mesh()
    let cancelled = 0
    const key = requests.keys.add(2, () => Promise.resolve(void cancelled++))
    await requests.deliver(key)
    await requests.deliver({ ...key, processId: 4_711 })
    expect([cancelled, asked]).toEqual([1, []])
  })

  it('with a wrong key reaches peers only 64 times a second, and never delays local ones', async () => {
    const { clock, owner, asked, requests } = mesh()
    const { processId } = owner.add(2, () => Promise.resolve())
    const flood = Array.from({ length: 5_000 }, () =>
      requests.deliver({ processId, key: Buffer.alloc(4) }),
    )
    let cancelled = 0
    await requests.deliver(requests.keys.add(0, () => Promise.resolve(void cancelled++)))
    expect(cancelled).toBe(1)
    const pass = async (steps: number): Promise<void> => {
      for (let step = 0; step < steps; step++) {
        await settle(2)
        clock.advance(250)
      }
    }
    await pass(4)
    await settle(2)
    expect(asked).toHaveLength(16 + 64)
    await pass(20)
    await Promise.all(flood)
    expect(asked).toHaveLength(16 + 256)
  })
})
