import { describe, expect, it } from 'vitest'
import type { DatabaseOffer } from '../../../../src/mesh/membership/core/types.ts'
import { type EngineListener, EngineStates } from '../../../../src/databases/local/states.ts'
import { Listeners } from '../../../../src/base/listeners.ts'
import type { DatabaseRole, QueryEngine } from '../../../../src/engines/engine.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { testPrimaries } from '../../../support/primaries.ts'

/** An engine over a server that fails over and breaks as the test says. */
class Server {
  role: DatabaseRole = 'replica'
  ready = true
  lagMs: number | null = 40
  listeners = new Set<() => void>()

  engine(database: string): QueryEngine {
    const role = (): DatabaseRole => this.role
    return fakeEngine({
      database,
      get role() {
        return role()
      },
      isReady: () => this.ready,
      lagMs: () => this.lagMs,
      onChange: (listener) => {
        this.listeners.add(listener)
        return () => {
          this.listeners.delete(listener)
        }
      },
    })
  }

  change(fields: Partial<Pick<Server, 'role' | 'ready' | 'lagMs'>>): void {
    Object.assign(this, fields)
    for (const listener of this.listeners) listener()
  }
}

function setUp() {
  const server = new Server()
  const ready: Array<readonly string[]> = []
  const lags: Array<Readonly<Record<string, number>>> = []
  const offers: Array<readonly DatabaseOffer[]> = []
  const told = { readiness: 0 }
  const fixed = fakeEngine({ database: 'files' })
  const listeners = new Listeners<EngineListener>(createRecordingLog())
  listeners.add({
    handleOffers: (next) => {
      offers.push(next)
    },
    handleReadiness: () => {
      told.readiness++
    },
  })
  const engines = new Map([
    ['pg', server.engine('pg')],
    ['files', fixed],
  ])
  const states = new EngineStates({
    engines,
    primaries: testPrimaries(engines).primaries,
    monitor: {
      setReadyDatabases: (names, lagsMs = {}) => {
        ready.push(names)
        lags.push(lagsMs)
      },
    },
    listeners,
  })
  return { server, states, ready, lags, offers, told }
}

describe('the states of engines', () => {
  it('are published at the start with known lags', () => {
    const { ready, lags, offers, told } = setUp()
    expect([ready, lags, offers, told.readiness]).toEqual([[['pg', 'files']], [{ pg: 40 }], [], 0])
  })

  it('change the member record once when a server is promoted', () => {
    const { server, offers, told } = setUp()
    server.change({ role: 'primary', lagMs: 0 })
    server.change({})
    expect(offers).toEqual([
      [
        { name: 'pg', role: 'primary', engine: 'test' },
        { name: 'files', role: 'replica', engine: 'test' },
      ],
    ])
    expect(told.readiness).toBe(0)
  })

  it('are published when a server goes down and recovers', () => {
    const { server, ready, lags, told } = setUp()
    server.change({ ready: false, lagMs: null })
    expect([ready.at(-1), lags.at(-1), told.readiness]).toEqual([['files'], {}, 1])
    server.change({ ready: true })
    expect([ready.at(-1), told.readiness]).toEqual([['pg', 'files'], 2])
  })

  it('are not ready in a minority that refuses queries', () => {
    const { states, ready, told } = setUp()
    states.setRefusing(true)
    expect([ready.at(-1), told.readiness]).toEqual([[], 1])
    states.setRefusing(false)
    expect(ready.at(-1)).toEqual(['pg', 'files'])
  })

  it('include lag changes that the engine does not announce, until the node stops', () => {
    const { server, states, lags } = setUp()
    server.lagMs = 900
    expect(states.refresh()).toBe(false)
    expect(lags.at(-1)).toEqual({ pg: 900 })
    states.stop()
    expect(server.listeners.size).toBe(0)
  })

  it('are told again, once, to a new member if there is a lag to hear', () => {
    const { server, states } = setUp()
    states.refresh()
    states.handleNewMember()
    expect([states.refresh(), states.refresh()]).toEqual([true, false])
    server.lagMs = null
    states.refresh()
    states.handleNewMember()
    expect(states.refresh()).toBe(false)
  })
})

describe('engines added and removed at run time', () => {
  function changing() {
    const engines = new Map<string, QueryEngine>()
    const offers: string[][] = []
    const ready: string[][] = []
    let told = 0
    const listeners = new Listeners<EngineListener>(createRecordingLog())
    listeners.add({
      handleOffers: (next) => {
        offers.push(next.map(({ name, role }) => `${name} ${role}`))
      },
      handleReadiness: () => {
        told++
      },
    })
    const states = new EngineStates({
      engines,
      primaries: testPrimaries(engines).primaries,
      monitor: {
        setReadyDatabases: (names) => {
          ready.push([...names])
        },
      },
      listeners,
    })
    return { engines, states, offers, ready, told: () => told }
  }

  it('are announced and withdrawn', () => {
    const { engines, states, offers, ready, told } = changing()
    const engine = new Server().engine('pg')
    engines.set('pg', engine)
    states.handleAdded(engine)
    engines.delete('pg')
    states.handleRemoved(engine)
    expect([offers, ready, told()]).toEqual([[['pg replica'], []], [[], ['pg'], []], 2])
  })

  it('are watched until they are removed', () => {
    const { engines, states, offers } = changing()
    const server = new Server()
    const engine = server.engine('pg')
    engines.set('pg', engine)
    states.handleAdded(engine)
    server.change({ role: 'primary' })
    expect(offers.at(-1)).toEqual(['pg primary'])
    engines.delete('pg')
    states.handleRemoved(engine)
    expect(server.listeners.size).toBe(0)
  })
})
