/** A session that cannot go on ends with 57P01, at the node beside the server and at another. */
import { mkdtemp, rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { client as wire } from '../../support/postgres-messages.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { runRdbHere } from '../../support/processes/rdb-here.ts'

describe.skipIf(postgresBin === null).each(['beside', 'entry'])('a session at %s', (name) => {
  let folder: string
  let server: TestServer
  const nodes = new Map<string, OperatedNode>()
  let port: number

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE DATABASE shop')
    folder = await mkdtemp(join(tmpdir(), 'reedbase-ended-'))
    for (const one of new Set(['beside', name])) {
      port = await freePort()
      const node = await createNode({
        name: one,
        seeds: nodes.get('beside')?.tcpMultiaddrs.slice(0, 1) ?? [],
        dataDir: join(folder, one),
        listen: '127.0.0.1:0',
        drain: '100ms',
        postgres: { listen: `127.0.0.1:${port}` },
        databases: one === 'beside' ? { shop: server.url('shop') } : {},
      })
      nodes.set(one, node)
    }
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map((node) => node.stop('the test is over')))
    await server.remove()
    await rm(folder, { recursive: true })
  })

  async function open(): Promise<pg.Client> {
    let client!: pg.Client
    await until('a login', () => {
      client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'shop' })
      // The tests look at the errors of the queries.
      client.on('error', () => undefined)
      return client.connect().then(
        () => true,
        () => false,
      )
    })
    onTestFinished(() => client.end())
    return client
  }

  it('does not go on in the successor of its database', async () => {
    const idle = await open()
    await idle.query('SELECT 1')
    // Another client takes its connection, so that the server does not know of the session.
    await (await open()).query('SELECT 1')
    await server.stop()
    await server.start()
    await server.sql('DROP DATABASE shop WITH (FORCE)')
    await server.sql('CREATE DATABASE shop')
    await (await open()).query('CREATE TABLE secrets ()')
    await expect(idle.query('TABLE secrets')).rejects.toMatchObject({
      code: '57P01',
      message: expect.stringContaining('dropped') as unknown,
    })
  })

  it('goes on in a database that was restored during a pause', async () => {
    const control = (method: 'pause' | 'resume') =>
      runRdbHere([`db:${method}`, 'shop', '--data-dir', join(folder, name)])
    const idle = await open()
    await idle.query('SELECT 1')
    expect(await control('pause')).toMatchObject({ code: 0 })
    await server.sql('DROP DATABASE shop WITH (FORCE)')
    await server.sql('CREATE DATABASE shop')
    expect(await control('resume')).toMatchObject({ code: 0 })
    expect((await idle.query('SELECT 1 AS n')).rows).toEqual([{ n: 1 }])
  })

  it('commits little more of its pipeline once the client has gone', async () => {
    const [client, other] = [await open(), await open()]
    await client.query('CREATE TABLE done (); SELECT pg_advisory_lock(1)')
    const count = async () => (await other.query('TABLE done')).rowCount ?? 0
    const insert = wire.query('INSERT INTO done SELECT FROM pg_sleep(0.03)')
    const socket = client.connection.stream as Socket
    socket.removeAllListeners('data').resume()
    socket.write(Buffer.concat(Array<Buffer>(1000).fill(insert)))
    await until('the first commit', count)
    socket.resetAndDestroy()
    await other.query('SELECT pg_advisory_xact_lock(1)')
    expect(await count()).toBeLessThan(500)
  })

  it('gets its last row whole when the node stops amid a result', async () => {
    const client = await open()
    const row = 'x'.repeat(300_000)
    const query = new pg.Query(`SELECT repeat('x', ${row.length}), generate_series(1, 1000000)`)
    let [rows, damaged] = [0, 0]
    query.on('row', ({ repeat }: { repeat: string }) => (repeat === row ? rows++ : damaged++))
    const error = new Promise((resolve) => query.on('error', resolve))
    client.query(query)
    await until('the first rows', () => rows > 0)
    await nodes.get(name)!.stop('test')
    expect(await error).toMatchObject({ code: '57P01' })
    expect(damaged).toBe(0)
  })
})
