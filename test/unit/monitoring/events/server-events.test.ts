import { expect, it } from 'vitest'
import { ServerEvents } from '../../../../src/monitoring/events/server-events.ts'

const engineIn = (state: string) => ({ role: 'replica', failover: { report: () => ({ state }) } })

it('reports each change of a server once, however many databases it has', () => {
  const server = { address: 'db:5432', ready: false, engine: engineIn('standby'), roundTripMs: 2 }
  const listed = [server]
  const seen: unknown[] = []
  const events = new ServerEvents({
    databases: { all: () => [{ listed }, { listed }] },
    publish: ({ type }) => seen.push(type),
    onRoundTrip: (_address, rttMs) => seen.push(rttMs),
    clock: { nowMs: () => nowMs, wallMs: () => 0 },
  })
  let nowMs = 0
  const after = (change: object): unknown[] => {
    Object.assign(server, change)
    nowMs += 10_000
    events.handleReading()
    events.handleReading()
    return seen.splice(0)
  }
  expect(after({})).toEqual([])
  expect(after({ ready: true })).toEqual(['server-joined', 2])
  expect(after({ engine: engineIn('primary') })).toEqual(['server-promoted', 2])
  expect(after({ ready: false })).toEqual(['server-failed'])
  expect(after({ ready: true, engine: engineIn('standby') })).toEqual([
    'server-returned',
    'server-demoted',
    2,
  ])
  listed.pop()
  expect(after({})).toEqual(['server-removed'])
})
