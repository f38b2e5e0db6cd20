import { describe, expect, it } from 'vitest'
import type { DatabaseOffer } from '../../../src/mesh/membership/core/types.ts'
import type { DatabaseRole, QueryEngine } from '../../../src/engines/engine.ts'
import { fakeEngine } from '../../support/fake-engine.ts'
import { testDatabases } from '../../support/databases.ts'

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
  const reported = { readiness: 0 }
  const { databases } = testDatabases({
    engines: [server.engine('pg'), fakeEngine({ database: 'files' })],
    monitor: {
      setReadyDatabases: (names, lagsMs = {}) => {
        ready.push(names)
        lags.push(lagsMs)
      },
    },
  })
  databases.listeners.add({
    handleOffers: (next) => {
      offers.push(next)
    },
    handleReadiness: () => {
      reported.readiness++
    },
  })
  return { server, databases, ready, lags, offers, reported }
}

describe('the states of the local copies', () => {
  it('are published at the start with known lags', () => {
    const { ready, lags, offers, reported } = setUp()
    expect([ready, lags, offers, reported.readiness]).toEqual([
      [['pg', 'files']],
      [{ pg: 40 }],
      [],
      0,
    ])
  })

  it('change the member record once when a server is promoted', () => {
    const { server, offers, reported } = setUp()
    server.change({ role: 'primary', lagMs: 0 })
    server.change({})
    expect(offers).toEqual([
      [
        { name: 'pg', role: 'primary', engine: 'test' },
        { name: 'files', role: 'replica', engine: 'test' },
      ],
    ])
    expect(reported.readiness).toBe(0)
  })

  it('are published when a server goes down and recovers', () => {
    const { server, ready, lags, reported } = setUp()
    server.change({ ready: false, lagMs: null })
    expect([ready.at(-1), lags.at(-1), reported.readiness]).toEqual([['files'], {}, 1])
    server.change({ ready: true })
    expect([ready.at(-1), reported.readiness]).toEqual([['pg', 'files'], 2])
  })

  it('are not ready in a minority that refuses queries', () => {
    const { databases, ready, reported } = setUp()
    databases.setRefusing(true)
    expect([ready.at(-1), reported.readiness]).toEqual([[], 1])
    databases.setRefusing(false)
    expect(ready.at(-1)).toEqual(['pg', 'files'])
  })

  it('include lag changes that the engine does not announce, until the node stops', async () => {
    const { server, databases, lags, reported } = setUp()
    server.lagMs = 900
    databases.refresh()
    expect([lags.at(-1), reported.readiness]).toEqual([{ pg: 900 }, 0])
    await databases.stop()
    expect(server.listeners.size).toBe(0)
  })

  it('are reported again, once, for a new member if there is a lag to hear', () => {
    const { server, databases, reported } = setUp()
    databases.handleNewMember()
    databases.refresh()
    databases.refresh()
    expect(reported.readiness).toBe(1)
    server.lagMs = null
    databases.refresh()
    databases.handleNewMember()
    databases.refresh()
    expect(reported.readiness).toBe(2)
  })
})

describe('engines added and removed at run time', () => {
  function changing() {
    const offers: string[][] = []
    const ready: string[][] = []
    let reported = 0
    const { databases } = testDatabases({
      announce: (next) => {
        offers.push(next.map(({ name, role }) => `${name} ${role}`))
      },
      monitor: {
        setReadyDatabases: (names) => {
          ready.push([...names])
        },
      },
    })
    databases.listeners.add({
      handleReadiness: () => {
        reported++
      },
    })
    return { databases, offers, ready, reported: () => reported }
  }

  it('are announced and withdrawn', () => {
    const { databases, offers, ready, reported } = changing()
    const engine = new Server().engine('pg')
    databases.handleAdded(engine)
    databases.handleRemoved(engine)
    expect([offers, ready, reported()]).toEqual([[['pg replica'], []], [[], ['pg'], []], 2])
  })

  it('are watched until they are removed', () => {
    const { databases, offers } = changing()
    const server = new Server()
    const engine = server.engine('pg')
    databases.handleAdded(engine)
    server.change({ role: 'primary' })
    expect(offers.at(-1)).toEqual(['pg primary'])
    databases.handleRemoved(engine)
    expect(server.listeners.size).toBe(0)
  })
})
