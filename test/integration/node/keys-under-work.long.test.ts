/** Every kind of work between nodes goes on through a rotation, and leaves the old connections. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

/**
 * Returns the inodes of the established client sockets to these ports. A client port would not
 * identify a connection, because Linux can give it to a later one.
 */
async function connectionsTo(ports: readonly number[]): Promise<string[]> {
  const lines = (await readFile('/proc/net/tcp', 'utf8')).matchAll(/:(\w{4}) 01(?: +\S+){5} (\d+)/g)
  return [...lines].flatMap(([, to = '', inode = '']) =>
    ports.includes(Number.parseInt(to, 16)) ? [inode] : [],
  )
}

it.skipIf(postgresBin === null || process.platform !== 'linux')('a rotation', async () => {
  const [mesh, server, port] = [
    await TestMesh.create(),
    await TestServer.create(),
    await freePort(),
  ]
  onTestFinished(() => mesh.stop().then(() => server.remove()))
  const args = ['--postgres-listen', 'off']
  const one = await mesh.start('one', { args, databaseArgs: ['--db', `far=${server.url()}`] })
  const seeds = (await one.ready()).tcpMultiaddrs.slice(0, 1)
  const others = await Promise.all([
    mesh.start('two', {
      seeds,
      args: ['--postgres-listen', `127.0.0.1:${port}`],
      databaseArgs: [],
    }),
    mesh.start('three', { seeds, args, databaseArgs: [] }),
  ])
  await until('three members', async () => (await one.members()).length === 3)
  const rdb = async (line: string) => {
    const { code, stderr } = await one.rdb(line.split(' '))
    expect(code, stderr).toBe(0)
  }
  await rdb('coordination:init')
  await rdb('db:create shop --failover manual --sync 1')
  await rdb('db:follow shop --everywhere')
  const open = async (database: string) => {
    const client = new pg.Client({ host: '127.0.0.1', port, database, user: 'mesh' })
    await client.on('error', () => undefined).connect()
    return client
  }
  const [writer, locker, holder, tunnel] = await Promise.all(
    ['shop', 'shop', 'shop', 'far'].map(open),
  )
  await writer!.query('CREATE TABLE notes (n int)')
  const [sender, receiver] = await Promise.all(others.map(({ dataDir }) => connect({ dataDir })))
  onTestFinished(async () => void (await Promise.all([sender!.close(), receiver!.close()])))
  const received: unknown[] = []
  await receiver!.messages.handle('note', ({ body }) => void received.push(body))

  let isWorking = true
  const repeat = async (work: (n: number) => Promise<unknown>) => {
    let n = 0
    for (; isWorking; await delay(20)) await work(n++)
    return n
  }
  const working = Promise.all([
    repeat((n) => sender!.messages.send('three', 'note', n)),
    repeat((n) => writer!.query(`BEGIN; INSERT INTO notes VALUES (${n}); COMMIT`)),
    repeat(() => locker!.query('SELECT pg_advisory_xact_lock(2)')),
    repeat(() => tunnel!.query('SELECT 1')),
  ])
  await holder!.query('SELECT pg_advisory_lock(1)')
  await until('some work', () => received.length > 20)
  const ports = await Promise.all(
    mesh.nodes.map(async (node) => Number((await node.ready()).udp.split(':')[1])),
  )
  const old = await connectionsTo(ports)
  const oldOnes = async () => (await connectionsTo(ports)).filter((inode) => old.includes(inode))

  await rdb('keys:generate')
  await rdb('keys:install')
  const [first, second] =
    (await readFile(join(one.dataDir, 'keyring'), 'utf8')).match(/\w{16}$/gm) ?? []
  await rdb(`keys:use ${second}`)
  await rdb(`keys:remove ${first}`)
  // Only the connection with the held lock is left, once the old streams have been idle.
  await Promise.race([working, expect.poll(oldOnes, { timeout: 90_000 }).toHaveLength(1)])
  const unlocked = await holder!.query('SELECT pg_advisory_unlock(1) AS held')
  expect(unlocked.rows).toEqual([{ held: true }])
  await Promise.race([working, expect.poll(oldOnes, { timeout: 60_000 }).toEqual([])])

  isWorking = false
  const [sent, written] = await working
  expect(received).toEqual(Array.from({ length: sent }, (_, n) => n))
  const counted = await writer!.query('SELECT count(*)::int AS n FROM notes')
  expect(counted.rows).toEqual([{ n: written }])
})
