/** Nodes that share a port, and the Unix socket. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { chmod, lstat, mkdir, readdir, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { freePort } from '../../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin } from '../../../support/processes/postgres.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../loopback-certificate.ts'

describe('the listeners for PostgreSQL clients', () => {
  let mesh: TestMesh
  let folder: string
  beforeEach(async () => {
    mesh = await TestMesh.create()
    folder = join(mesh.folder, 'run')
    await mkdir(folder)
  })
  afterEach(() => mesh.stop())

  const logs = (node: NodeProcess, text: string) =>
    until(text, async () => (await node.logOfThisLife()).includes(text))
  const launch = (name: string, ...args: string[]) =>
    mesh.start(name, { args: ['--postgres-socket-dir', folder, ...args] })
  async function start(name: string, ...args: string[]) {
    const node = await launch(name, ...args)
    await logs(node, 'Serving PostgreSQL clients at')
    return node
  }
  async function open(host: string, port: number) {
    const client = new pg.Client({ host, port, database: 'numbers', user: 'ann' })
    const errors: unknown[] = []
    client.on('error', (error) => errors.push(error))
    await client.connect()
    const count = async () => (await client.query('SELECT * FROM primes')).rowCount
    return { client, count, errors }
  }

  it.runIf(process.platform === 'linux')('let nodes replace each other', async () => {
    const port = await freePort()
    const shared = ['--postgres-listen', `127.0.0.1:${port}`, '--postgres-share-port']
    const openBoth = () => Promise.all([open('127.0.0.1', port), open(folder, port)])
    const old = await start('old', ...shared, '--drain', '10m')
    const before = await openBoth()
    const next = await start('next', ...shared, '--drain', '1s')
    // The socket's newest holder has to pass it on.
    const guest = await start('guest', ...shared)
    old.child.kill('SIGTERM')
    await logs(old, 'takes no new PostgreSQL clients')
    guest.child.kill('SIGTERM')
    await guest.exited
    const after = (await Promise.all(Array.from({ length: 8 }, openBoth))).flat()
    for (const { client, count } of before) {
      expect(await count()).toBe(4)
      await client.end()
    }
    expect((await old.exited).code).toBe(0)
    for (const { count } of after) expect(await count()).toBe(4)
    next.child.kill('SIGTERM')
    expect((await next.exited).code).toBe(0)
    await expect.poll(() => after[0]?.errors[0]).toMatchObject({ code: '57P01' })
    expect(await readdir(folder)).toEqual([])
  })

  it.runIf(process.platform === 'linux').each(['755', '1777'])(
    'let a survivor take over the socket in a folder of mode %s',
    async (mode) => {
      await chmod(folder, mode)
      const port = await freePort()
      const shared = ['--postgres-listen', `127.0.0.1:${port}`, '--postgres-share-port']
      const old = await start('old', ...shared)
      const newest = await start('newest', ...shared)
      newest.child.kill('SIGKILL')
      await logs(old, 'now leads here')
      const { client, count } = await open(folder, port)
      expect(await count()).toBe(4)
      await client.end()
      expect(await readdir(folder)).toHaveLength(2)
      // Other users could not follow a symbolic link in /tmp.
      expect((await lstat(join(folder, `.s.PGSQL.${port}`))).isSocket()).toBe(mode === '1777')
    },
  )

  it.skipIf(postgresBin === null)('send libpq to its next host while the node stops', async () => {
    const ports = [await freePort(), await freePort()] as const
    const old = await start('old', '--postgres-listen', `127.0.0.1:${ports[0]}`, '--drain', '10m')
    await start('next', '--postgres-listen', `127.0.0.1:${ports[1]}`)
    const { client, count } = await open('127.0.0.1', ports[0])
    await client.query('BEGIN')
    await count()
    const url = `postgres://ann@${ports.map((port) => `127.0.0.1:${port}`).join()}/numbers`
    const psql = () => promisify(execFile)(`${postgresBin}/psql`, [url, '-Xc', '\\echo :PORT'])
    const idle = await open('127.0.0.1', ports[0])
    old.child.kill('SIGTERM')
    await until('the node to drain', () => idle.errors.length > 0)
    expect(Number((await psql()).stdout)).toBe(ports[1])
    await client.query('COMMIT')
    expect((await old.exited).code).toBe(0)
  })

  it('need no users beyond loopback if the server checks the roles of `*`', async () => {
    const [cert, key] = [join(folder, 'cert'), join(folder, 'key')]
    await writeFile(cert, CERTIFICATE)
    await writeFile(key, CERTIFICATE_KEY, { mode: 0o600 })
    const node = await mesh.start('one', {
      databaseArgs: ['--db', `*=postgres://mesh@/postgres?host=${folder}&roles=server`],
      args: [
        '--postgres-listen',
        '0.0.0.0:0',
        '--postgres-tls-cert',
        cert,
        '--postgres-tls-key',
        key,
      ],
    })
    await node.ready()
    await expect.poll(async () => (await node.status()).postgres).toContain('0.0.0.0:')
  })

  it('can be only a socket, which a crash does not block', async () => {
    const killed = await start('one', '--postgres-listen', 'off')
    killed.child.kill('SIGKILL')
    await killed.exited
    await start('one', '--postgres-listen', 'off')
    const { client, count } = await open(folder, 7432)
    expect(await count()).toBe(4)
    await client.end()
    expect((await stat(join(folder, '.s.PGSQL.7432'))).mode & 0o666).toBe(0o666)
    expect(await readdir(folder)).toHaveLength(2)
  })

  it.each([0o777, 0])("leave another program's socket of mode %d alone", async (mode) => {
    const other = createServer((socket) => socket.destroy()).listen(join(folder, '.s.PGSQL.7432'))
    onTestFinished(() => void other.close())
    await once(other, 'listening')
    await chmod(join(folder, '.s.PGSQL.7432'), mode)
    const node = await launch('one', '--postgres-listen', 'off')
    await node.exited
    expect(await node.log()).toContain('another program listens at')
    expect(await readdir(folder)).toEqual(['.s.PGSQL.7432'])
  })
})
