import { describe, expect, it } from 'vitest'
import { type Guest, Places } from '../../../../../src/servers/postgres/limits/connection-slots.ts'
import { VirtualClock } from '../../../../support/clock.ts'

class Client implements Guest {
  readonly socket = { bytesWritten: 0, writableLength: 0 }
  dropped: string | null = null
  drop(reason: string): void {
    this.dropped = reason
  }
}

function create(max: number) {
  const clock = new VirtualClock()
  const places = new Places({ max, clock })
  const enter = (crowd: string): boolean => {
    const client = new Client()
    places.add(client)
    return places.admit(client, crowd)
  }
  return { clock, places, enter }
}

describe('places for clients', () => {
  it('are limited, and half of them are for others than the largest program', () => {
    const { enter, places } = create(6)
    expect([1, 2, 3, 4].map(() => enter('leaky'))).toEqual([true, true, true, false])
    expect(['a', 'b', 'c', 'd'].map(enter)).toEqual([true, true, true, false])
    expect(places.sessions).toBe(6)
  })

  it('become free when a client leaves', () => {
    const { places, enter } = create(2)
    const client = new Client()
    places.add(client)
    expect(places.admit(client, 'app')).toBe(true)
    expect(enter('app')).toBe(false)
    places.delete(client)
    places.delete(client)
    expect(enter('app')).toBe(true)
  })

  it('are lost by clients that do not log in, while those with a session stay', () => {
    const { clock, places } = create(10)
    const [session, silent] = [new Client(), new Client()]
    places.add(session)
    places.admit(session, 'app')
    places.add(silent)
    clock.advance(9_000)
    expect(silent.dropped).toBeNull()
    clock.advance(5_000)
    expect([session.dropped, silent.dropped]).toEqual([null, 'unauthenticated'])
  })

  it('before the login go to the newest of a flood', () => {
    const { places, enter } = create(10)
    const flood = Array.from({ length: 10_000 }, () => new Client())
    for (const client of flood) places.add(client)
    expect(flood.filter(({ dropped }) => dropped === null)).toHaveLength(1_000)
    expect(flood.at(-1)?.dropped).toBeNull()
    expect(enter('app')).toBe(true)
  })

  it('are lost by clients that stop reading', () => {
    const { clock, places } = create(10)
    const [reader, slow] = [new Client(), new Client()]
    for (const client of [reader, slow]) {
      places.add(client)
      places.admit(client, 'app')
      Object.assign(client.socket, { bytesWritten: 2_000_000, writableLength: 100_000 })
    }
    for (let second = 0; second < 40; second++) {
      reader.socket.bytesWritten += 1_000
      clock.advance(1_000)
    }
    expect([reader.dropped, slow.dropped]).toEqual([null, 'stalled'])
  })
})
