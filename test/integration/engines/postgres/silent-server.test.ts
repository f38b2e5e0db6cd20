/**
 * A server that takes connections and then answers no more, as one whose host has lost its disk.
 */
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { ClientPool } from '../../../../src/engines/postgres/pool/client-pool.ts'
import { parseConnectionTarget } from '../../../../src/engines/postgres/connections/connection-target.ts'
import { PostgresTransaction } from '../../../../src/engines/postgres/connections/engine-transaction.ts'
import { notStarted } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'

const message = (type: string, body: Buffer): Buffer => {
  const head = Buffer.alloc(5)
  head.write(type)
  head.writeInt32BE(body.length + 4, 1)
  return Buffer.concat([head, body])
}
const READY = message('Z', Buffer.from('I'))
const GREETING = Buffer.concat([message('R', Buffer.alloc(4)), READY])
const column = Buffer.concat([
  Buffer.from([0, 1]),
  Buffer.from('pid\0'),
  Buffer.alloc(6),
  Buffer.from([0, 0, 0, 23, 0, 4, 255, 255, 255, 255, 0, 0]),
])
const PID = Buffer.concat([
  message('T', column),
  message('D', Buffer.from([0, 1, 0, 0, 0, 1, 0x37])),
  message('C', Buffer.from('SELECT 1\0')),
  READY,
])

describe('a PostgreSQL server that does not respond', () => {
  let server: Server
  let pool: ClientPool
  let asked: string[]
  let sockets: Set<Socket>
  let answers: boolean
  beforeEach(async () => {
    asked = []
    sockets = new Set()
    answers = true
    server = createServer((socket) => {
      sockets.add(socket)
      socket.on('error', () => undefined)
      socket.on('close', () => {
        sockets.delete(socket)
      })
      let isGreeted = false
      socket.on('data', (data) => {
        if (!isGreeted) {
          isGreeted = true
          socket.write(GREETING)
          return
        }
        asked.push(data.subarray(5, -1).toString())
        if (answers) socket.write(PID)
      })
    })
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve)
    })
    pool = new ClientPool(
      parseConnectionTarget(
        'd',
        `postgres://mesh@127.0.0.1:${(server.address() as AddressInfo).port}/d?connections=1&sslmode=disable`,
      ),
      silentLog,
    )
  })
  afterEach(async () => {
    for (const socket of sockets) socket.destroy()
    await new Promise((resolve) => {
      server.close(resolve)
    })
  })

  it('does not block a cancelled query or the closing of the pool', async () => {
    answers = false
    const caller = new AbortController()
    const acquiring = pool.acquire(caller.signal)
    acquiring.catch(() => undefined)
    await until('it to be asked', () => asked.length === 1)
    expect(pool.running).toBe(1)
    caller.abort()
    await until('the connection to be cut', () => sockets.size === 0)
    await expect(acquiring).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    await pool.close()
    expect(pool.running).toBe(0)
  })

  it('does not keep those that wait for a connection once its loss is known', async () => {
    answers = false
    const caller = new AbortController().signal
    const connecting = pool.acquire(caller)
    const waiting = pool.acquire(caller)
    const failures = Promise.allSettled([connecting, waiting])
    await until('one to be asked', () => asked.length === 1)
    const reason = notStarted('ERR_NOT_SERVING', 'the server does not answer')
    pool.handleServerLost(reason)
    expect(await failures).toMatchObject([{ status: 'rejected' }, { reason }])
    expect([pool.running, pool.waiting]).toEqual([0, 0])
    await pool.close()
  })

  it.each(['refuses', 'drops'])('serves on an open connection if it %s new ones', async (how) => {
    const { port } = server.address() as AddressInfo
    const url = `postgres://mesh@127.0.0.1:${port}/d?connections=4&sslmode=disable`
    const wide = new ClientPool(parseConnectionTarget('d', url), silentLog)
    onTestFinished(() => wide.close())
    const caller = new AbortController().signal
    const open = await wide.acquire(caller)
    if (how === 'refuses') server.close()
    else answers = false
    const turns = [1, 2].map(async () => {
      const on = await wide.acquire(caller)
      wide.release(on, 'clean')
      return on === open
    })
    await until('both callers to wait', () => wide.waiting === 2)
    wide.release(open, 'clean')
    expect(await Promise.all(turns)).toEqual([true, true])
  })

  it('does not block a cancelled transaction or the closing of the pool', async () => {
    const caller = new AbortController()
    const on = await pool.acquire(caller.signal)
    answers = false
    const begun = PostgresTransaction.begin({
      on,
      access: 'write',
      signal: caller.signal,
      closing: caller.signal,
      idleTimeoutMs: null,
      timeoutMs: null,
      cancel: () => Promise.resolve(true),
      release: (state) => {
        pool.release(on, state)
      },
      savepointOf: () => Promise.resolve(null),
      start: () => Promise.reject(new Error('not asked for')),
    })
    begun.catch(() => undefined)
    await until('it to be asked', () => asked.includes('BEGIN READ WRITE'))
    const closed = pool.close()
    caller.abort()
    await until('the connection to be cut', () => sockets.size === 0)
    await expect(begun).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    await closed
  })
})
