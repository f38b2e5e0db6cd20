/** A process of another Unix user that has no secret gets no rows, statements or membership. */
import { once } from 'node:events'
import { chmodSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { connect, type NetConnectOpts } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { asOtherUser } from '../../support/processes/other-user.ts'
import { TestServer } from '../../support/processes/postgres.ts'

const OPEN_ROUTES =
  /^(?:(?:get|options) \/(?:health(?:\/\w+)?|(?:primary|replica)(?:\/\{database\})?|metrics|assets\/\{file\})?|\w+ \/api\/v1\/session)$/
const VALUE = 'the-value-of-a-statement'
const host = '127.0.0.1'

let mesh: TestMesh
beforeEach(async () => {
  mesh = await TestMesh.create()
  chmodSync(mesh.folder, 0o755)
})
afterEach(() => mesh.stop())

/** Starts a node without a key, users or tokens. */
async function start(databaseArgs?: string[], env: NodeJS.ProcessEnv = {}) {
  const args = [
    ...['--http-listen', `${host}:0`, '--postgres-listen', `${host}:0`],
    ...['--postgres-socket-dir', mesh.folder],
  ]
  const node = await mesh.start('one', {
    key: 'none',
    args,
    env,
    ...(databaseArgs && { databaseArgs }),
  })
  const runtime = await node.ready()
  const address = await until('the ports', async () => (await node.status()).postgres)
  const port = Number(address.split(':')[1])
  return {
    node,
    runtime,
    http: { host, port: Number(new URL((await node.status()).http ?? '').port) },
    postgres: { host, port },
    socket: { path: join(mesh.folder, `.s.PGSQL.${port}`) },
  }
}

/** Returns the first value of the answer, or the refusal. */
async function ask(port: number, login: pg.ClientConfig, sql = 'SELECT max(prime) FROM primes') {
  const client = new pg.Client({ host, port, user: 'ann', database: 'numbers', ...login })
  onTestFinished(() => client.end())
  try {
    await client.on('error', () => undefined).connect()
    return String(Object.values((await client.query(sql)).rows[0] as object)[0])
  } catch (error) {
    return `refused: ${(error as Error).message} ${(error as pg.DatabaseError).hint}`
  }
}

const members = (port: number, headers = {}) =>
  fetch(`http://${host}:${port}/api/v1/members`, { headers })

/** Lists what the node and its engines listen on, as the kernel reports it. */
function listenersOf(pid: number) {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  const links = [pid, ...children].flatMap((one) =>
    readdirSync(`/proc/${one}/fd`).flatMap((fd) => {
      try {
        return readlinkSync(`/proc/${one}/fd/${fd}`)
      } catch {
        // The descriptor was closed meanwhile.
        return []
      }
    }),
  )
  const rows = (table: string, inodeAt: number) =>
    readFileSync(`/proc/net/${table}`, 'utf8')
      .split('\n')
      .map((row) => row.trim().split(/ +/))
      .filter((row) => links.includes(`socket:[${row[inodeAt]}]`))
  const ports = (tables: string[], state: string) =>
    tables
      .flatMap((table) => rows(table, 9))
      .filter((row) => row[3] === state)
      .map((row) => parseInt(row[1]!.split(':')[1]!, 16))
  return {
    tcp: ports(['tcp', 'tcp6'], '0A'),
    udp: ports(['udp', 'udp6'], '07'),
    unix: rows('unix', 6).flatMap((row) => (row[3] === '00010000' ? row[7]! : [])),
  }
}

it('reaches only the listeners that check it', async () => {
  const { node, runtime, http, postgres, socket } = await start()
  expect(await ask(postgres.port, {})).toBe('7')
  const { tcp, udp, unix } = listenersOf(runtime.pid)
  const meshPort = Number(runtime.udp.split(':')[1])
  expect(new Set(tcp)).toEqual(new Set([meshPort, http.port, postgres.port]))
  expect(udp).toEqual([meshPort])
  const closed = unix.filter((path) => !path.includes('.s.PGSQL'))
  expect(closed).toContain(runtime.socketPath)
  for (const path of closed) {
    const target = { path: path.replace(/^@/, '\0') }
    // The relay closes its client at once if it may not connect.
    await once(
      connect(await asOtherUser(target), host)
        .on('error', () => undefined)
        .resume(),
      'close',
    )
  }

  for (const target of [postgres, socket])
    expect(await ask(await asOtherUser(target), {})).toMatch(/^refused.*rdb users:add/)
  expect(await ask(postgres.port, { host: mesh.folder })).toBe('7')

  // With --insecure, the joining node leaves the check to the node that it dials.
  const relayed = `${host}:${await asOtherUser({ host, port: meshPort })}`
  const joining = (name: string, seed: string, args: string[] = []) =>
    mesh.start(name, { key: 'none', seeds: [seed], args })
  const hasRefused = async (one: NodeProcess) => (await one.log()).includes('Unix user')
  const careful = await joining('careful', relayed)
  await until('the refusal of the dialling node', () => hasRefused(careful))
  await joining('intruder', relayed, ['--insecure'])
  await until('the refusal of the dialled node', async () => {
    const metrics = await (await fetch(`http://${host}:${http.port}/metrics`)).text()
    return /reason="user".* [1-9]/.test(metrics)
  })
  const own = await joining('own', `${host}:${meshPort}`)
  await own.ready()
  await mesh.untilAllSee([node, own])
  expect((await node.members()).map(({ name }) => name).sort()).toEqual(['one', 'own'])
})

it('gets 401 from every HTTP route but the open ones, which show no values', async () => {
  const { node, http, postgres } = await start()
  await ask(postgres.port, {}, `SELECT '${VALUE}'`)
  await ask(postgres.port, {}, `SELECT '${VALUE}'::int`)
  await node.rdb(['db:query', 'numbers', `SELECT '${VALUE}'::int`])
  const port = await asOtherUser(http)
  const { paths } = parse(readFileSync('docs/openapi.yaml', 'utf8')) as { paths: object }
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods as object).map((method) => `${method} ${path}`),
  )
  expect(routes.length).toBeGreaterThan(30)
  for (const route of routes) {
    const [method = '', path = ''] = route.split(' ')
    const body = JSON.stringify({ database: 'numbers', sql: 'FROM primes' })
    const response = await fetch(`http://${host}:${port}${path.replace(/\{\w+\}/, 'numbers')}`, {
      method: method.toUpperCase(),
      ...(method === 'post' && { body, headers: { 'content-type': 'application/json' } }),
    })
    expect(response.status === 401, route).toBe(!OPEN_ROUTES.test(route))
    const text = await response.text()
    expect(text, route).not.toContain(VALUE)
    if (response.status === 401) expect(text, route).toContain('rdb tokens:add')
  }
  expect((await members(http.port)).status).toBe(200)
})

it('enters with a password or a token, and not after the last one is removed', async () => {
  const { node, http, postgres } = await start()
  const [httpPort, port] = [await asOtherUser(http), await asOtherUser(postgres)]
  const [password, file] = ['a password of some length', join(mesh.folder, 'password')]
  writeFileSync(file, password, { mode: 0o600 })
  await node.rdb(['users:add', 'ann', '--password-file', file])
  const { token } = JSON.parse((await node.rdb(['tokens:add', 'ann', '--json'])).stdout) as {
    token: string
  }
  const headers = { authorization: `Bearer ${token}` }
  expect([await ask(port, { password }), (await members(httpPort, headers)).status]).toEqual([
    '7',
    200,
  ])

  await node.rdb(['users:remove', 'ann'])
  await node.rdb(['tokens:remove', 'ann'])
  await until('the owner to enter', async () => (await ask(postgres.port, {})) === '7')
  await until('the owner to enter', async () => (await members(http.port)).ok)
  expect(await ask(port, { password })).toMatch(/^refused/)
  for (const sent of [headers, {}]) expect((await members(httpPort, sent)).status).toBe(401)
})

it("runs as the role whose password it has, and is never lent the node's", async () => {
  const server = await TestServer.create()
  onTestFinished(() => server.remove())
  await server.sql("CREATE ROLE tenant LOGIN PASSWORD 'pencil'; CREATE ROLE trusted LOGIN")
  await server.allow([
    'host all tenant 127.0.0.1/32 scram-sha-256',
    'host all all 127.0.0.1/32 trust',
    'local all all trust',
  ])
  const urls = [
    `shop=${server.url('postgres')}`,
    `roles=${server.url('postgres', '?roles=server')}`,
  ]
  const { postgres, socket } = await start(urls.flatMap((url) => ['--db', url]))
  const roleAt = (port: number, login: pg.ClientConfig) => ask(port, login, 'SELECT current_user')
  for (const database of ['shop', 'roles']) {
    await until(
      'the server',
      async () => (await roleAt(postgres.port, { database, user: 'trusted' })) === 'trusted',
    )
    for (const target of [postgres, socket] as NetConnectOpts[]) {
      const port = await asOtherUser(target)
      const password = 'pencil'
      expect(await roleAt(port, { database, user: 'tenant', password })).toBe('tenant')
      for (const user of ['mesh', 'trusted', 'ann'])
        for (const login of [{ user }, { user, password }])
          expect(await roleAt(port, { database, ...login }), user).toMatch(/^refused/)
    }
  }
})

it("needs the owner's secret on a system that names no users", async () => {
  const preload = join(mesh.folder, 'no-tables.cjs')
  writeFileSync(
    preload,
    `const fs = require('node:fs'), { open } = fs
    fs.open = (path, ...rest) => open(/^.proc.*tcp/.test(path) ? '/absent' : path, ...rest)`,
  )
  const { node, http, postgres } = await start(undefined, { NODE_OPTIONS: `--require ${preload}` })
  const password = readFileSync(join(node.dataDir, 'owner-secret'), 'utf8').trim()
  await until('the printed secret', async () => (await node.log()).includes(password))
  expect(readFileSync(join(node.dataDir, 'keyring'), 'utf8')).not.toBe('')
  for (const login of [{ password: 'wrong' }, { host: mesh.folder, password: 'wrong' }])
    expect(await ask(postgres.port, login)).toMatch(/^refused/)
  expect(await ask(postgres.port, { password })).toBe('7')
  expect((await members(http.port)).status).toBe(401)
  expect((await members(http.port, { authorization: `Bearer ${password}` })).status).toBe(200)
})
