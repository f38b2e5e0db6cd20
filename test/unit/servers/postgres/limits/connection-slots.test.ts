import { describe, expect, it } from 'vitest'
import {
  type SlotHolder,
  ConnectionSlots,
} from '../../../../../src/servers/postgres/limits/connection-slots.ts'
import { VirtualClock } from '../../../../support/clock.ts'

class Client implements SlotHolder {
  readonly socket = { bytesWritten: 0, writableLength: 0 }
  dropped: string | null = null
  drop(reason: string): void {
    this.dropped = reason
  }
}

function create(max: number) {
  const clock = new VirtualClock()
  const slots = new ConnectionSlots({ max, clock })
  const enter = (group: string): boolean => {
    const client = new Client()
    slots.add(client)
    return slots.admit(client, group)
  }
  return { clock, slots, enter }
}

describe('slots for clients', () => {
  it('are limited, and half of them are for others than the largest program', () => {
    const { enter, slots } = create(6)
    expect([1, 2, 3, 4].map(() => enter('leaky'))).toEqual([true, true, true, false])
    expect(['a', 'b', 'c', 'd'].map(enter)).toEqual([true, true, true, false])
    expect(slots.sessions).toBe(6)
  })

  it('become free when a client leaves', () => {
    const { slots, enter } = create(2)
    const client = new Client()
    slots.add(client)
    expect(slots.admit(client, 'app')).toBe(true)
    expect(enter('app')).toBe(false)
    slots.delete(client)
    slots.delete(client)
    expect(enter('app')).toBe(true)
  })

  it('are lost by clients that do not log in, while those with a session stay', () => {
    const { clock, slots } = create(10)
    const [session, silent] = [new Client(), new Client()]
    slots.add(session)
    slots.admit(session, 'app')
    slots.add(silent)
    clock.advance(9_000)
    expect(silent.dropped).toBeNull()
    clock.advance(5_000)
    expect([session.dropped, silent.dropped]).toEqual([null, 'unauthenticated'])
  })

  it('before the login go to the newest of a flood', () => {
    const { slots, enter } = create(10)
    const flood = Array.from({ length: 10_000 }, () => new Client())
    for (const client of flood) slots.add(client)
    expect(flood.filter(({ dropped }) => dropped === null)).toHaveLength(1_000)
    expect(flood.at(-1)?.dropped).toBeNull()
    expect(enter('app')).toBe(true)
  })

  it('are lost by clients that stop reading', () => {
    const { clock, slots } = create(10)
    const [reader, slow] = [new Client(), new Client()]
    for (const client of [reader, slow]) {
      slots.add(client)
      slots.admit(client, 'app')
      Object.assign(client.socket, { bytesWritten: 2_000_000, writableLength: 100_000 })
    }
    for (let second = 0; second < 40; second++) {
      reader.socket.bytesWritten += 1_000
      clock.advance(1_000)
    }
    expect([reader.dropped, slow.dropped]).toEqual([null, 'stalled'])
  })
})
