/** The host of a PostgreSQL primary dies: other nodes name it until a replica is promoted. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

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
