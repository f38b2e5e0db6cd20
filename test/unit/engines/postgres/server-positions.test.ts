import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { ServerPositions } from '../../../../src/engines/postgres/server-positions.ts'
import type { PrimaryState } from '../../../../src/engines/engine.ts'
import type { ServerState } from '../../../../src/engines/postgres/server-watch.ts'

/** A server whose answers a test sets. */
class FakeServer {
  state: ServerState = {
    ready: true,
    role: 'replica',
    history: '7/1',
    report: null,
    isOrphaned: false,
  }
  replayed = '0/50'
  receivedTimeline: string | null = null
  historyFile: string | null = null
  questions = 0
  polls = 0
  /** The state that the watch finds at its next poll. */
  next: ServerState | null = null

  queryServer(text: string): Promise<Array<Array<string | null>>> {
    this.questions++
    if (text.includes('has_function_privilege'))
      return Promise.resolve([[this.historyFile === null ? 'f' : 't']])
    if (text.includes('pg_read_file')) return Promise.resolve([[this.historyFile]])
    return Promise.resolve([[this.replayed, this.receivedTimeline]])
  }

  whenAnswered(text: string, finish: (rows: Array<Array<string | null>>) => void): void {
    void this.queryServer(text).then(finish)
  }

  poll(): Promise<void> {
    this.polls++
    this.state = this.next ?? this.state
    return Promise.resolve()
  }
}

const never = new AbortController().signal
let server: FakeServer
let failover: { isReplaced: boolean; inUse: PrimaryState['inUse'] }
let positions: ServerPositions

beforeEach(() => {
  vi.useFakeTimers()
  server = new FakeServer()
  failover = { isReplaced: false, inUse: null }
  positions = new ServerPositions({ database: 'd', watch: server, failover })
})
afterEach(() => {
  vi.useRealTimers()
})

describe('the position of a write', () => {
  const positionAt = (lsn: string, segmentMiB = 16, pageBytes = 8192) =>
    positions.reader(true)?.([
      lsn,
      '0000000A0000000000000001',
      `${segmentMiB << 20}`,
      `${pageBytes}`,
    ])

  it('has the timeline of the WAL file', async () => {
    expect(await positionAt('0/B0')).toBe('7/10/0/B0')
  })

  it('is before the header of a page that has just begun', async () => {
    expect(await positionAt('0/2018')).toBe('7/10/0/2000')
    expect(await positionAt('0/2000028')).toBe('7/10/0/2000000')
  })

  it("follows the server's sizes of WAL segments and pages", async () => {
    expect(await positionAt('0/100028', 1)).toBe('7/10/0/100000')
    expect(await positionAt('0/1000028', 64)).toBe('7/10/0/1000028')
    expect(await positionAt('0/2018', 16, 16_384)).toBe('7/10/0/2018')
  })

  it('is read only if it is wanted, and the server reports its timeline', async () => {
    expect(positions.reader(false)).toBeUndefined()
    expect(await positions.reader(true)?.([])).toBeNull()
    server.state = { ...server.state, history: null }
    expect(positions.reader(true)).toBeUndefined()
  })
})

describe('a replica', () => {
  it('waits until the write is replayed, and then remembers it', async () => {
    const waiting = positions.await('7/1/0/60', never)
    await vi.advanceTimersByTimeAsync(1)
    server.replayed = '0/70'
    await vi.advanceTimersByTimeAsync(2)
    await expect(waiting).resolves.toBe('7/1/0/60')
    const asked = server.questions
    await positions.await('7/1/0/70', never)
    expect(server.questions).toBe(asked)
  })

  it('passes the read on after a while, and the next ones at once', async () => {
    const waiting = expect(positions.await('7/1/0/60', never)).rejects.toMatchObject({
      code: 'ERR_TOO_STALE',
      details: { started: 'no', reason: 'position' },
    })
    await vi.advanceTimersByTimeAsync(100)
    await waiting
    const asked = server.questions
    await expect(positions.await('7/1/0/60', never)).rejects.toThrow('does not have the last write')
    expect(server.questions).toBe(asked + 1)
  })

  it('shares a question among the reads that wait', async () => {
    server.replayed = '0/70'
    await Promise.all([1, 2, 3].map(() => positions.await('7/1/0/60', never)))
    expect(server.questions).toBe(1)
  })

  it('stops waiting when the caller leaves', async () => {
    const leaving = new AbortController()
    const waiting = expect(positions.await('7/1/0/60', leaving.signal)).rejects.toMatchObject({
      code: 'ERR_QUERY_CANCELLED',
    })
    leaving.abort()
    await vi.advanceTimersByTimeAsync(1)
    await waiting
  })

  it('notices that it follows a newer timeline, and leaves the answer to the primary', async () => {
    server.receivedTimeline = '2'
    server.next = { ...server.state, history: '7/2' }
    server.replayed = '0/99'
    await expect(positions.await('7/1/0/60', never)).rejects.toMatchObject({
      code: 'ERR_TOO_STALE',
    })
    expect(server.polls).toBe(1)
  })
})

describe('a promoted primary', () => {
  beforeEach(() => {
    server.state = { ...server.state, role: 'primary', history: '7/2' }
  })

  it('has what it had received, and translates its position', async () => {
    await expect(positions.await('7/1/0/50', never)).resolves.toBe('7/2/0/50')
  })

  it('reports a write that it had not received, with the position to go on from', async () => {
    await expect(positions.await('7/1/0/51', never)).rejects.toMatchObject({
      code: 'ERR_WRITE_LOST',
      details: { started: 'no', position: '7/2/0/0' },
    })
    await expect(positions.await('7/2/0/0', never)).resolves.toBe('7/2/0/0')
  })

  it('still knows after a restart, when the server has forgotten it', async () => {
    positions.handleChange()
    await vi.advanceTimersByTimeAsync(0)
    const { state } = server
    server.state = { ...state, ready: false, role: 'replica', history: null }
    await expect(positions.await('7/1/0/51', never)).rejects.toThrow('does not have the last write')
    server.state = state
    server.replayed = ''
    await expect(positions.await('7/1/0/51', never)).rejects.toThrow('lost the last write')
  })

  it('reads the exact end of each timeline if its role may', async () => {
    server.state = { ...server.state, history: '7/3' }
    server.historyFile = '1\t0/30\tno recovery target specified\n\n2\t0/50\tno recovery target\n'
    await expect(positions.await('7/1/0/31', never)).rejects.toThrow('lost the last write')
    await expect(positions.await('7/2/0/50', never)).resolves.toBe('7/3/0/50')
  })

  it('answers for a position of another system, which it cannot compare', async () => {
    await expect(positions.await('8/5/0/51', never)).resolves.toBe('7/2/0/0')
  })
})

it('a primary that was replaced passes all reads on', async () => {
  server.state = { ...server.state, role: 'primary' }
  await expect(positions.await('7/1/0/60', never)).resolves.toBe('7/1/0/60')
  failover.isReplaced = true
  await expect(positions.await('7/1/0/60', never)).rejects.toMatchObject({ code: 'ERR_TOO_STALE' })
})

it('refuses a garbled position', async () => {
  await expect(positions.await('yesterday', never)).rejects.toMatchObject({
    code: 'ERR_OPTION_INVALID',
  })
})

it('asks a primary only for its snapshot while that stays the same', async () => {
  const log = { lsn: '0/B0', snapshot: '5:5:' }
  const columns: number[] = []
  server.state = { ...server.state, role: 'primary' }
  server.queryServer = (text) => {
    const row = text.includes('insert_lsn')
      ? [log.lsn, '000000010000000000000001', '16777216', '8192', log.snapshot]
      : [log.snapshot]
    columns.push(row.length)
    return Promise.resolve([row])
  }
  const current = () => new Promise((resolve) => positions.whenCurrent(resolve))
  for (let question = 0; question < 4; question++) expect(await current()).toBe('7/1/0/B0')
  Object.assign(log, { lsn: '0/F0', snapshot: '6:6:' })
  expect(await current()).toBe('7/1/0/F0')
  expect(columns).toEqual([5, 5, 1, 1, 1, 5])
})
