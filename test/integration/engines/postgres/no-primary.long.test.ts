/** The host of a PostgreSQL primary dies: other nodes name it until a replica is promoted. */
import { connect } from 'node:net'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

/** Sends a CancelRequest, as a driver does at its timeout. */
function cancel(client: pg.Client): void {
  const { processID, secretKey } = client as unknown as Record<'processID' | 'secretKey', number>
  const request = Buffer.alloc(16)
  for (const [at, word] of [16, 80877102, processID, secretKey].entries())
    request.writeInt32BE(word, 4 * at)
  connect(client.port, client.host).end(request)
}

describe.skipIf(postgresBin === null)('PostgreSQL without a primary', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE DATABASE users')
    replica = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  it('has bad health while the primary lacks its synchronous standby', async () => {
    const node = await mesh.start('lone', {
      databaseArgs: ['--db', `users=${primary.url('users')}`],
    })
    await node.ready()
    const health = async () => /Health: +(.*)/.exec((await node.rdbHere(['status'])).stdout)?.[1]
    const requireStandby = async (name: string) => {
      await primary.sql(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`)
      await primary.sql('SELECT pg_reload_conf()')
    }
    onTestFinished(async () => {
      await requireStandby('')
      node.child.kill()
      await node.exited
    })
    await requireStandby('gone')
    await expect.poll(health).toContain('bad: The primary of users has no synchronous standby')
    await requireStandby('*')
    await expect.poll(health).not.toContain('bad')
  })

  it('names an expired password of its own role to a client that cancels its write', async () => {
    await primary.sql("CREATE ROLE expiring LOGIN PASSWORD 'secret' IN ROLE pg_monitor")
    await primary.allow([
      'host all expiring 127.0.0.1/32 scram-sha-256',
      'host all,replication all 127.0.0.1/32 trust',
    ])
    const hosts = `127.0.0.1:${primary.port},127.0.0.1:${replica.port}`
    const node = await mesh.start('app', {
      env: { PGPASSWORD: 'secret' },
      args: ['--postgres-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `*=postgres://expiring@${hosts}/users?servers=all`],
    })
    await node.ready()
    const address = await until('the port', async () => (await node.status()).postgres)
    expect((await node.rdbHere(['doctor'])).stdout).not.toContain('serves no database')
    await primary.sql("ALTER ROLE expiring VALID UNTIL '2000-01-01'")
    await primary.sql(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'expiring'",
    )
    await until('bad health', async () =>
      /Health: +bad: \w+ has no primary/.test((await node.rdbHere(['status'])).stdout),
    )
    // An earlier client could hold one of the terminated connections, and would end with it.
    const client = new pg.Client(`postgres://ann@${address}/users`)
    await client.connect()
    onTestFinished(() => client.end())
    const write = client.query('CREATE TABLE t ()').catch((error: unknown) => error)
    const cancelling = setInterval(() => cancel(client), 500)
    expect(await write.finally(() => clearInterval(cancelling))).toMatchObject({
      code: '57014',
      detail: expect.stringContaining('own role is wrong, or has expired'),
    })
  })

  it('raises an alert that ends with the promotion', async () => {
    const start = (name: string, server: TestServer, seeds: readonly string[]) =>
      mesh.start(name, {
        seeds,
        databaseArgs: ['--db', `users=postgres://mesh@127.0.0.1:${server.port}/users`],
      })
    const pg1 = await start('pg1', primary, [])
    const pg2 = await start('pg2', replica, (await pg1.ready()).tcpMultiaddrs.slice(0, 1))
    await pg2.ready()
    await mesh.untilAllSee([pg1, pg2])
    const alerts = async (node: NodeProcess): Promise<string[]> =>
      (await node.status()).alerts
        .filter(({ rule }) => ['memberFailed', 'noPrimary', 'lastCopy'].includes(rule))
        .map(({ summary }) => summary.replace(/\. .*/s, ''))
        .toSorted()
    expect(await alerts(pg2)).toEqual([])
    pg1.child.kill('SIGKILL')
    await primary.stop()
    await until('both alerts', async () => (await alerts(pg2)).length === 2)
    expect(await alerts(pg2)).toEqual([
      expect.stringMatching(/^pg1 has failed: /),
      'users has no primary and takes no writes: pg1 has failed',
    ])
    await replica.promote()
    await until('the new primary', async () =>
      (await alerts(pg2)).every((summary) => !summary.includes('no primary')),
    )
  })
})
