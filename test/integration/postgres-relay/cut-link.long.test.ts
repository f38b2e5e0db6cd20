/** Sessions behind a link to the primary that drops all bytes, or delays a cancel request. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { sendCancel } from '../../support/processes/cancel-request.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const READ = '/*+ rdb: local-only, max-staleness=2s */ SELECT price FROM offers'

describe.skipIf(postgresBin === null)('a link to the primary', () => {
  /** The node cancels by a query with the backend's PID, so bytes with `delayedPid` are late. */
  const link = { isCut: false, delayedPid: '' }
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: primary.port, noDelay: true })
    for (const [from, to] of [[near, far] as const, [far, near] as const])
      from.on('error', () => undefined).on('close', () => to.destroy())
    far.on('data', (bytes) => link.isCut || near.write(bytes))
    near.on('data', (bytes) => {
      const isLate = link.delayedPid !== '' && bytes.includes(link.delayedPid)
      if (isLate) setTimeout(() => far.write(bytes), 900)
      else if (!link.isCut) far.write(bytes)
    })
  })
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let atPrimary: NodeProcess
  let atReplica: NodeProcess

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE TABLE offers AS SELECT 10 AS price')
    await once(relay.listen(0, '127.0.0.1'), 'listening')
    const { port } = relay.address() as AddressInfo
    replica = await TestServer.replicaOf(primary)
    await replica.sql(`ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=${port} user=mesh'`)
    await replica.sql('SELECT pg_reload_conf()')
    mesh = await TestMesh.create()
    const start = (name: string, serverPort: number, seeds: readonly string[] = []) =>
      mesh.start(name, {
        seeds,
        args: ['--postgres-listen', '127.0.0.1:0', '--cpu-threshold', '100'],
        databaseArgs: [
          '--db',
          `postgres=postgres://mesh@127.0.0.1:${serverPort}/postgres?sslmode=disable`,
        ],
      })
    atPrimary = await start('primary', port)
    const { tcpMultiaddrs } = await atPrimary.ready()
    atReplica = await start('replica', replica.port, tcpMultiaddrs.slice(0, 1))
    await atReplica.ready()
    await mesh.untilAllSee([atPrimary, atReplica])
  })
  afterAll(async () => {
    await mesh.stop()
    relay.close()
    await Promise.all([primary.remove(), replica.remove()])
  })

  async function open(node: NodeProcess): Promise<pg.Client> {
    const address = await until('the port', async () => (await node.status()).postgres)
    const client = new pg.Client(`postgres://mesh@${address}/postgres`)
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    return client
  }
  const outcomeOf = (query: Promise<unknown>) =>
    query.then(
      () => 'done',
      (error: unknown) => (error as pg.DatabaseError).code,
    )

  it.each([
    ['local', 'closes', 'same'],
    ['local', 'does not close', 'same'],
    ['local', 'closes', 'other'],
    ['remote', 'closes', 'same'],
    ['remote', 'does not close', 'same'],
  ])(
    'spares the next statement at a %s server, if the cancel connection %s first at the %s node',
    async (place, order, via) => {
      const client = await open(place === 'local' ? atPrimary : atReplica)
      const { port } = via === 'same' ? client : await open(atReplica)
      await until(
        'a write',
        async () => (await outcomeOf(client.query('BEGIN READ WRITE'))) === 'done',
      )
      await client.query('UPDATE offers SET price = price')
      link.delayedPid = await primary.sql(
        `SELECT pid FROM pg_stat_activity WHERE backend_xid IS NOT NULL`,
      )
      onTestFinished(() => void (link.delayedPid = ''))
      const first = client.query('SELECT pg_sleep(0.6) FROM offers')
      await sleep(200)
      const cancelled = sendCancel(client, port)
      if (order === 'closes') await cancelled
      await first
      expect(await outcomeOf(client.query('SELECT pg_sleep(1) FROM offers'))).toBe('done')
      await client.query('ROLLBACK')
    },
  )

  it.each(['(', 'NOT '])('carries 200,000 levels of %s, which the server judges', async (level) => {
    const client = await open(atReplica)
    expect(await outcomeOf(client.query(`SELECT ${level.repeat(200_000)}true`))).toBe('42601')
    expect(await outcomeOf(client.query('SELECT 1'))).toBe('done')
  })

  it('fails reads with max_staleness while it is cut, but not after a crash of its node', async () => {
    const client = await open(atReplica)
    const read = () => outcomeOf(client.query(READ))
    await until('a read', async () => (await read()) !== '08006')
    expect(await read()).toBe('done')
    link.isCut = true
    atPrimary.child.kill('SIGSTOP')
    await sleep(3_000)
    const whileCut = await read()
    link.isCut = false
    atPrimary.child.kill('SIGCONT')
    expect(whileCut).toBe('08006')

    // The relay has dropped bytes, so the receiver needs a new connection.
    await primary.sql('SELECT pg_terminate_backend(pid) FROM pg_stat_replication')
    await sleep(1_000)
    await until('a read after the cut', async () => (await read()) === 'done')
    await sleep(2_000)
    atPrimary.child.kill('SIGKILL')
    for (let reads = 0; reads < 20; reads++, await sleep(250)) expect(await read()).toBe('done')
  })
})
