import { describe, expect, it } from 'vitest'
import { CancelBarrier } from '../../../../../src/engines/postgres/links/cancel-barrier.ts'
import { settle } from '../../../../support/clock.ts'

function open() {
  const events: string[] = []
  const arrivals: Array<() => void> = []
  const barrier = new CancelBarrier({
    cancel: () => {
      events.push('cancel')
      return new Promise<void>((resolve) => arrivals.push(resolve))
    },
    write: (messages) => events.push(messages.toString('utf8', 0, 6)) > 0,
    handleDrained: () => events.push('drained'),
    fail: () => events.push('failed'),
  })
  const arrive = async (): Promise<void> => {
    arrivals.shift()?.()
    await settle()
  }
  return { barrier, events, arrive }
}

describe('messages behind a cancel request', () => {
  it('keep their order with the requests that are meant for them', async () => {
    const { barrier, events, arrive } = open()
    void barrier.cancel()
    barrier.hold(Buffer.from('second'))
    void barrier.cancel()
    barrier.hold(Buffer.from('third'))
    expect(events).toEqual(['cancel'])
    await arrive()
    expect(events).toEqual(['cancel', 'second', 'cancel'])
    await arrive()
    expect([events.slice(3), barrier.isClosed]).toEqual([['third'], false])
  })

  it('stop the session while they are many', async () => {
    const { barrier, events, arrive } = open()
    void barrier.cancel()
    expect(barrier.hold(Buffer.alloc(100_000, 'x'))).toBe(false)
    await arrive()
    expect(events).toEqual(['cancel', 'xxxxxx', 'drained'])
  })

  it('never reach a connection that the session has left', async () => {
    const { barrier, events, arrive } = open()
    void barrier.cancel()
    barrier.hold(Buffer.from('second'))
    const dropped = barrier.cancel()
    barrier.clear()
    await Promise.all([dropped, arrive()])
    expect(events).toEqual(['cancel'])
  })
})
