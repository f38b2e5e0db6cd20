import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { ServerWatch } from '../../../../src/engines/postgres/server-watch.ts'
import type { AskedPosition } from '../../../../src/engines/engine.ts'
import { silentLog } from '../../../support/log.ts'
import type { WatchClient } from '../../../../src/engines/postgres/watch/watch-connection.ts'

/** A fake server whose responses the test sets. */
class FakeServer {
  isUp = true
  tellsHistory = true
  row: Array<string | null> = ['t', '0/10', '0/10', '12.5', 'f', null]
  connections = 0
  asked: string[] = []
  #listeners: Array<(error?: Error) => void> = []

  readonly createClient = (): WatchClient => ({
    connect: () => {
      this.connections++
      return this.isUp ? Promise.resolve() : Promise.reject(new Error('refused'))
    },
    query: ({ text }) => {
      this.asked.push(text)
      if (text.includes('pg_control_system') && !this.tellsHistory)
        return Promise.reject(Object.assign(new Error('no such function'), { code: '42883' }))
      return this.isUp
        ? Promise.resolve({ rows: [text.includes('pg_is_in_recovery') ? this.row : ['t']] })
        : Promise.reject(new Error('gone'))
    },
    end: () => Promise.resolve(),
    on: (_, listener) => this.#listeners.push(listener),
  })

  drop(): void {
    for (const listener of this.#listeners.splice(0)) listener(new Error('reset'))
  }
}

describe('the watch over a server', () => {
  let server: FakeServer
  let changes: string[]
  let watch: ServerWatch
  let position: AskedPosition | null
  let isPrimaryMissing: boolean
  const lineage = ['77', '2', '1000']
  beforeEach(() => {
    vi.useFakeTimers()
    position = null
    isPrimaryMissing = false
    server = new FakeServer()
    changes = []
    watch = new ServerWatch({
      database: 'd',
      createClient: server.createClient,
      pollIntervalMs: 1000,
      log: silentLog,
      primaryPosition: () => Promise.resolve(position),
      isPrimaryMissing: () => isPrimaryMissing,
      onChange: () => {
        changes.push(`${watch.state.role} ${watch.state.ready ? 'ready' : 'down'}`)
      },
    })
  })
  afterEach(async () => {
    await watch.close()
    vi.useRealTimers()
  })

  it('notices a promotion at the next turn, once', async () => {
    server.row.push(...lineage)
    await watch.start()
    expect(watch.state).toMatchObject({ ready: true, role: 'replica', history: '77/2' })
    server.row = ['f', null, null, null, 'f', null, '77', '3', '1000']
    await vi.advanceTimersByTimeAsync(3000)
    expect(watch.state).toEqual({
      ready: true,
      role: 'primary',
      history: '77/3',
      isOrphaned: false,
      report: { state: 'primary', system: '77', timeline: 3, startedUs: 1000 },
    })
    expect(watch.lagMs()).toBe(0)
    expect(changes).toEqual(['replica ready', 'primary ready'])
    expect(server.connections).toBe(1)
  })

  it('a replica that loses its receiver keeps its timeline until its server restarts', async () => {
    server.row.push(...lineage)
    await watch.start()
    server.row = ['t', '0/10', '0/10', '12.5', 'f', null, '77', '1', '1000']
    await watch.poll()
    expect(watch.state.history).toBe('77/2')
    server.row = ['t', '0/10', '0/10', '12.5', 'f', null, '77', '1', '2000']
    await watch.poll()
    expect(watch.state.history).toBe('77/1')
  })

  it('polls every 100 ms while the database has no primary, and less often after 5 minutes', async () => {
    await watch.start()
    isPrimaryMissing = true
    await vi.advanceTimersByTimeAsync(500)
    const before = server.asked.length
    await vi.advanceTimersByTimeAsync(1000)
    expect(server.asked.length - before).toBeGreaterThanOrEqual(9)
    await vi.advanceTimersByTimeAsync(300_000)
    const later = server.asked.length
    await vi.advanceTimersByTimeAsync(1000)
    expect(server.asked.length - later).toBeLessThanOrEqual(2)
  })

  it('a replica ages when the primary has written more than it receives', async () => {
    server.row = ['t', '0/10', '0/10', null, 't', null, ...lineage]
    await watch.start()
    expect(watch.lagMs()).toBe(0)
    position = { position: '77/2/0/10', ageMs: 3 }
    await vi.advanceTimersByTimeAsync(500)
    expect(watch.lagMs()).toBe(3)
    position = { position: '77/2/0/20', ageMs: 3 }
    await vi.advanceTimersByTimeAsync(5000)
    expect(watch.lagMs()).toBe(5003)
    expect(watch.state.isOrphaned).toBe(true)
    server.row = ['t', '0/20', '0/20', null, 't', null, ...lineage]
    await vi.advanceTimersByTimeAsync(500)
    expect(watch.lagMs()).toBe(3)
    expect(watch.state.isOrphaned).toBe(false)
  })

  it('a replica ages while it receives an older timeline than that of the primary', async () => {
    server.row = ['t', '0/20', '0/20', null, 't', '100', ...lineage]
    position = { position: '77/2/0/20', ageMs: 0 }
    await watch.start()
    await vi.advanceTimersByTimeAsync(1000)
    expect(watch.lagMs()).toBe(0)
    position = { position: '77/3/0/18', ageMs: 0 }
    await vi.advanceTimersByTimeAsync(4000)
    expect(watch.lagMs()).toBeGreaterThanOrEqual(3000)
    expect(watch.state.isOrphaned).toBe(true)
  })

  it('names the version of the data by what is visible, what is replayed, and the connection', async () => {
    await expect(watch.dataVersion()).resolves.toBeNull()
    await watch.start()
    server.row = ['10:20:11', '0/30000A8']
    await expect(watch.dataVersion()).resolves.toBe('1/10:20:11/0/30000A8')
    // The answer of one server is not to be taken for that of the next.
    server.drop()
    await expect(watch.dataVersion()).resolves.toBeNull()
    await vi.advanceTimersByTimeAsync(1000)
    await expect(watch.dataVersion()).resolves.toBe('2/10:20:11/0/30000A8')
    server.isUp = false
    await expect(watch.dataVersion()).resolves.toBeNull()
  })

  it('goes on without the history where the server has no control file', async () => {
    server.tellsHistory = false
    await watch.start()
    await watch.poll()
    expect(watch.state).toMatchObject({ ready: true, role: 'replica', history: null, report: null })
    expect(watch.lagMs()).toBe(12.5)
    expect(server.asked.filter((text) => text.includes('pg_control_system'))).toHaveLength(1)
  })

  it.each([[[]], [[...lineage, null, 'f']]])(
    'follows the settings for long reads',
    async (rest) => {
      server.row.push(...rest, 'f')
      await watch.start()
      expect(watch.state.allowsLongReads).toBe(false)
      server.row = server.row.with(-1, 't')
      await vi.advanceTimersByTimeAsync(500)
      expect(watch.state.allowsLongReads).toBe(true)
    },
  )

  it('does not know the lag of a replica that has replayed nothing', async () => {
    server.row = ['t', '0/10', null, null, 'f', null]
    await watch.start()
    expect(watch.lagMs()).toBeNull()
  })

  it('a lost connection is noticed at once; the server is tried every 100 ms, then less often', async () => {
    server.row = ['f', null, null, null, 'f', null, ...lineage]
    await watch.start()
    server.isUp = false
    server.drop()
    expect(watch.state).toMatchObject({ ready: false, role: 'primary', report: null })
    expect(watch.lagMs()).toBeNull()
    await vi.advanceTimersByTimeAsync(1000)
    expect(server.connections).toBeGreaterThanOrEqual(10)
    expect(server.connections).toBeLessThanOrEqual(12)
    await vi.advanceTimersByTimeAsync(300_000)
    const { connections } = server
    await vi.advanceTimersByTimeAsync(10_000)
    expect(server.connections - connections).toBeLessThanOrEqual(20)
    server.isUp = true
    await vi.advanceTimersByTimeAsync(500)
    expect(changes).toEqual(['primary ready', 'primary down', 'primary ready'])
  })

  it('questions are answered with null while it is down, and none is left when it is closed', async () => {
    server.isUp = false
    await watch.start()
    await expect(watch.query('SELECT 1', [])).resolves.toBeNull()
    await expect(watch.cancel(1)).resolves.toBe(false)
    await watch.close()
    const { connections } = server
    await vi.advanceTimersByTimeAsync(60_000)
    expect(server.connections).toBe(connections)
  })

  it('passes cancellations on', async () => {
    await watch.start()
    await expect(watch.cancel(7)).resolves.toBe(true)
    expect(server.asked.at(-1)).toContain('pg_cancel_backend')
  })
})
