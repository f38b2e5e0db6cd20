/** The server for PostgreSQL clients over real sockets, with users and a certificate. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { connect as connectTls } from 'node:tls'
import pg from 'pg'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { EngineSession } from '../../../../src/postgres-emulation/engine-session/engine-session.ts'
import { takeUnexpected } from '../../../support/unexpected-errors.ts'
import { NO_ANSWER } from '../../../../src/servers/postgres/peer-questions.ts'
import { CancelRequests } from '../../../../src/servers/postgres/cancel-requests.ts'
import type { PostgresInspection } from '../../../../src/servers/postgres/inspection.ts'
import { Clients } from '../../../../src/servers/postgres/clients.ts'
import type { PostgresUsers } from '../../../../src/servers/postgres/login/users.ts'
import { createVerifier } from '../../../../src/servers/postgres/login/scram.ts'
import { until } from '../../../support/processes/nodes.ts'
import { fakeNode, type FakeNode, responseOf } from '../../../unit/servers/http/fake-node.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../loopback-certificate.ts'

const users: PostgresUsers = {
  isEmpty: false,
  verifierOf: (user) => (user === 'ann' ? createVerifier('pencil') : null),
  rightsOf: (user) => ({ client: user, databases: 'all', writes: false }),
}
const tls = { cert: Buffer.from(CERTIFICATE), key: Buffer.from(CERTIFICATE_KEY) }
const ssl = { ca: CERTIFICATE, servername: 'localhost' }

let node: FakeNode
let server: Server
let clients: Clients
let ends: string[]
let port: number

beforeEach(async () => {
  node = fakeNode()
  ends = []
  const inspection = {
    ...node.inspection,
    engineOf: () => ({ kind: 'custom' }),
    postgresServers: {
      serves: () => false,
      hasServerRoles: () => false,
      ownerOf: (name: string) => ({
        isReplicated: false,
        local: name === 'away' ? null : {},
        remoteEngineKinds: () => new Set(),
      }),
    },
    postgresClients: {
      cancels: new CancelRequests({
        peerId: 'here',
        peers: () => [],
        ask: () => Promise.resolve(NO_ANSWER),
        clock: node.inspection.clock,
      }),
      isOtherRole: () => Promise.resolve(false),
      find: () => Promise.resolve(null),
      checkServed: (name: string) =>
        Promise.resolve(name === 'away' ? { C: '57P03', M: 'not available' } : null),
      lookup: { covers: () => false },
    },
    listedClients: new Set(),
    pauses: { has: () => false, versionOf: () => 0 },
  } as unknown as PostgresInspection
  clients = new Clients({
    inspection,
    users,
    ownerSecret: null,
    observer: {
      handleLogin: (application) => ends.push(`login ${application}`),
      handleLogout: (application) => ends.push(`logout ${application}`),
      handleEnd: (reason) => ends.push(reason),
    },
  })
  clients.useTls(tls)
  server = createServer((socket) => clients.accept(socket)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  port = (server.address() as AddressInfo).port
})
afterEach(async () => {
  clients.close()
  server.close()
  await until(
    'every client to leave',
    () =>
      new Promise<boolean>((resolve) => {
        server.getConnections((_error, count) => resolve(count === 0))
      }),
  )
})

const create = (config: pg.ClientConfig = {}): pg.Client =>
  new pg.Client({
    host: '127.0.0.1',
    port,
    user: 'ann',
    password: 'pencil',
    database: 'users',
    application_name: 'report',
    ssl,
    ...config,
  }).on('error', () => undefined)

describe('a client', () => {
  it('logs in with TLS and its password, and is counted by its application', async () => {
    const client = create()
    await client.connect()
    expect((await client.query('SELECT * FROM users')).rows).toEqual([
      { id: '1', name: 'ada' },
      { id: '2', name: null },
    ])
    await client.end()
    await until('the logout', () => ends.length === 2)
    expect(ends).toEqual(['login report', 'logout report'])
  })

  it('is refused with a wrong password', async () => {
    await expect(create({ password: 'pen' }).connect()).rejects.toMatchObject({ code: '28P01' })
    expect(ends).toEqual(['unauthenticated'])
  })

  it('may begin with TLS at once, if it names the protocol', async () => {
    const named = connectTls({ port, host: '127.0.0.1', ...ssl, ALPNProtocols: ['postgresql'] })
    await once(named, 'secureConnect')
    named.write(Buffer.from('\0\0\0\x12\0\x03\0\0user\0ann\0\0', 'latin1'))
    const [answer] = (await once(named, 'data')) as [Buffer]
    expect(answer.toString('latin1')).toContain('SCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0')
    named.destroy()
    const unnamed = connectTls({ port, host: '127.0.0.1', ...ssl }).on('error', () => undefined)
    await once(unnamed, 'close')
    expect(ends).toEqual(['junk'])
  })

  it('must not send anything between its wish for TLS and the answer', async () => {
    const socket = connect(port, '127.0.0.1')
    socket.write(Buffer.from('\0\0\0\x08\x04\xd2\x16/Q\0\0\0\x05\0', 'latin1'))
    const [answer] = (await once(socket, 'data')) as [Buffer]
    expect(answer.toString('latin1')).toContain('C08P01')
    await once(socket, 'close')
  })

  it('cancels its query from another connection', async () => {
    const client = create()
    await client.connect()
    const { processID, secretKey } = client as unknown as Record<string, number>
    node.answer = (_request, signal) =>
      new Promise((_resolve, reject) => {
        signal.addEventListener('abort', () => {
          reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled'))
        })
      })
    const asked = client.query('SELECT 1')
    await until('the query to run', () => node.requests.length === 1)
    const packet = Buffer.from('\0\0\0\x10\x04\xd2\x16.xxxxyyyy', 'latin1')
    packet.writeInt32BE(processID as number, 8)
    packet.writeInt32BE(secretKey as number, 12)
    const other = connect(port, '127.0.0.1').end(packet)
    await expect(asked).rejects.toMatchObject({ code: '57014' })
    other.destroy()
    await client.end()
  })
})

describe('a bug in a session', () => {
  it.each(['begin', 'receive'] as const)('in %s ends only its own connection', async (method) => {
    const [other, client] = [create(), create()]
    await other.connect()
    const bug = new TypeError('a bug')
    const spy = vi.spyOn(EngineSession.prototype, method).mockImplementationOnce(() => {
      throw bug
    })
    const asked = client.connect().then(() => client.query('SELECT 1'))
    await expect(asked).rejects.toMatchObject({ code: 'XX000', severity: 'FATAL' })
    spy.mockRestore()
    expect(takeUnexpected()).toEqual([bug])
    expect((await other.query('SELECT * FROM users')).rowCount).toBe(2)
    await other.end()
  })
})

describe('a node that stops', () => {
  it('lets transactions end, and takes no new clients', async () => {
    const [idle, busy] = [create(), create()]
    await Promise.all([idle.connect(), busy.connect()])
    let finish = (): void => undefined
    node.answer = async () => {
      await new Promise<void>((resolve) => (finish = resolve))
      return responseOf([{ name: 'id', type: 'bigint' }], [[1n]])
    }
    const asked = busy.query('SELECT 1')
    await until('the query to run', () => node.requests.length === 1)
    const idleEnd = once(idle, 'error')
    const busyEnd = once(busy, 'error')
    const drained = clients.drain(10_000)
    expect(await idleEnd).toMatchObject([{ code: '57P01' }])
    await expect(create().connect()).rejects.toMatchObject({ code: '57P03' })
    finish()
    expect((await asked).rows).toEqual([{ id: '1' }])
    expect(await busyEnd).toMatchObject([{ code: '57P01' }])
    await drained
  })
})

it('blames no password while the nodes of a database are away', async () => {
  const client = create({ database: 'away', user: 'role_of_the_server' })
  await expect(client.connect()).rejects.toMatchObject({ code: '57P03' })
})
