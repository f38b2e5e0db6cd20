/** Nodes of the last release and of today in one mesh, as during an upgrade. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { sendCancel } from '../support/processes/cancel-request.ts'
import { freePort } from '../support/processes/free-port.ts'
import {
  type CommandResult,
  type NodeProcess,
  runRdb,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../support/processes/postgres.ts'
import { LedgerClients } from './ledger-clients.ts'
import { buildLastRelease, hasLastRelease } from './old-version.ts'
import { LAST_RELEASE } from './recordings.ts'

const isHere = hasLastRelease()
if (!isHere)
  process.stderr.write(
    `\nSKIPPED: nodes of ${LAST_RELEASE}, whose commit this clone lacks (git fetch --unshallow)\n\n`,
  )

/** The built checkout of the last release. */
let checkout: string
beforeAll(async () => {
  if (isHere) checkout = await buildLastRelease()
})

function outputOf({ code, stdout, stderr }: CommandResult): string {
  expect(code, stderr).toBe(0)
  return stdout
}

describe.skipIf(!isHere)(`a node of ${LAST_RELEASE} and one of today`, () => {
  let mesh: TestMesh
  let oldNode: NodeProcess
  let newNode: NodeProcess

  beforeAll(async () => {
    mesh = await TestMesh.create()
    const databaseArgs = async (name: string): Promise<string[]> => {
      const path = join(mesh.folder, name)
      await mkdir(path)
      await writeFile(join(path, 'words.csv'), `word\n${name}\n`)
      return ['--db', `${name}=${path},threads=1`]
    }
    oldNode = await mesh.start('old', { checkout, databaseArgs: await databaseArgs('of_old') })
    const { tcpMultiaddrs } = await oldNode.ready()
    newNode = await mesh.start('new', {
      seeds: tcpMultiaddrs.slice(0, 1),
      databaseArgs: await databaseArgs('of_new'),
    })
    await newNode.ready()
    await mesh.untilAllSee([oldNode, newNode])
  })
  afterAll(async () => {
    await (mesh as TestMesh | undefined)?.stop()
  })

  const csv = ['--format', 'csv']
  const words = ['SELECT word FROM words', ...csv]

  const oldRdb = ([command = '', ...args]: string[], dataDir: string): Promise<CommandResult> =>
    runRdb([command, '--data-dir', dataDir, ...args], { checkout })
  /** Run a command of each version at its own node, and return its output. */
  const atOld = async (...args: string[]): Promise<string> =>
    outputOf(await oldRdb(args, oldNode.dataDir))
  const atNew = async (command: string, ...args: string[]): Promise<string> =>
    outputOf(await runRdb([command, '--data-dir', newNode.dataDir, ...args]))

  it('show the version and the build of each other', async () => {
    const { version: today, build } = await newNode.status()
    const [own, other] = (await newNode.members()).map(({ record }) => record)
    expect([own?.softwareVersion, own?.softwareBuild ?? null]).toEqual([today, build])
    expect([other?.softwareVersion, other?.softwareBuild ?? null]).toEqual([
      LAST_RELEASE,
      (await oldNode.status()).build,
    ])
    expect(await oldNode.members()).toMatchObject([{}, { record: { softwareVersion: today } }])
  })

  it('query each other', async () => {
    expect(await oldRdb(['db:query', 'of_new', ...words], oldNode.dataDir)).toMatchObject({
      code: 0,
      stdout: 'word\nof_new\n',
    })
    expect(await newNode.rdb(['db:query', 'of_old', ...words])).toMatchObject({
      code: 0,
      stdout: 'word\nof_old\n',
    })
  })

  it('send each other large results', async () => {
    const numbers = ['SELECT i, repeat(i::VARCHAR, 20) AS text FROM range(200000) t(i)', ...csv]
    const linesOf = ({ stdout }: CommandResult): number => stdout.trimEnd().split('\n').length
    expect(linesOf(await oldRdb(['db:query', 'of_new', ...numbers], oldNode.dataDir))).toBe(200_001)
    expect(linesOf(await newNode.rdb(['db:query', 'of_old', ...numbers]))).toBe(200_001)
  })

  it('tell each other their load', async () => {
    await oldNode.drill(96)
    await newNode.drill(97)
    const loadOf = async (
      asked: NodeProcess,
      database: string,
    ): Promise<number | null | undefined> => (await asked.nodes(database)).nodes[0]?.cpuPercent
    await until(
      'the new node to hear the load of the old one',
      async () => (await loadOf(newNode, 'of_old')) === 96,
    )
    await until(
      'the old node to hear the load of the new one',
      async () => (await loadOf(oldNode, 'of_new')) === 97,
    )
  })

  it('share cluster keys', async () => {
    const generated = await newNode.rdb(['keys:generate'])
    const fingerprint = /[0-9a-f]{16}/.exec(generated.stdout)?.[0] ?? 'none'
    expect(await newNode.rdb(['keys:install'])).toMatchObject({ code: 0 })
    expect(await oldRdb(['keys:use', fingerprint], oldNode.dataDir)).toMatchObject({ code: 0 })
    expect(await newNode.json(['keys:list'])).toMatchObject([
      { fingerprint, inUse: true },
      { inUse: false },
    ])
  })

  it('answer the commands of each other', async () => {
    const members = await oldRdb(['members', '--json'], newNode.dataDir)
    expect(JSON.parse(members.stdout)).toMatchObject([{ name: 'new' }, { name: 'old' }])
    expect(await oldNode.json(['members'])).toMatchObject([{ name: 'old' }, { name: 'new' }])
    expect(await oldRdb(['db:query', 'of_new', ...words], newNode.dataDir)).toMatchObject({
      code: 0,
      stdout: 'word\nof_new\n',
    })
    expect(await oldNode.rdb(['db:query', 'of_old', ...words])).toMatchObject({
      code: 0,
      stdout: 'word\nof_old\n',
    })
  })

  it('answer the messages of each other', async () => {
    for (const [listen, request, to] of [
      [atOld, atNew, 'old'],
      [atNew, atOld, 'new'],
    ] as const) {
      const listening = listen('message:listen', 'echo', '--count', '1', '--', 'cat')
      // The request fails until the listener has registered.
      await vi.waitFor(
        async () => {
          expect(await request('message:request', to, 'echo', 'hello')).toBe('hello\n')
        },
        { timeout: 30_000 },
      )
      await listening
    }
  })

  it('share users', async () => {
    const passwordFile = join(mesh.folder, 'password')
    await writeFile(passwordFile, 'throw-away-password\n', { mode: 0o600 })
    await atOld('users:add', 'ann', '--password-file', passwordFile)
    await atNew('users:add', 'bob', '--password-file', passwordFile, '--read-only')
    for (const at of [atOld, atNew])
      expect(JSON.parse(await at('users:list', '--json'))).toMatchObject([
        { name: 'ann', writes: true },
        { name: 'bob', writes: false },
      ])
  })

  it('vote in one group, on leases and settings', async () => {
    await atOld('coordination:init')
    const { tcpMultiaddrs } = await oldNode.ready()
    await mesh.start('third', { seeds: tcpMultiaddrs.slice(0, 1), databaseArgs: [] })
    await until(
      'all three nodes to vote',
      async () => (await newNode.status()).coordination?.voters.length === 3,
    )
    const print = [process.execPath, '--print', 'process.env.REEDBASE_LEASE_TOKEN']
    let lastToken = 0
    for (const [at, other, value] of [
      [atNew, atOld, '85'],
      [atOld, atNew, '86'],
    ] as const) {
      const token = Number(await at('lease:run', 'nightly', '--', ...print))
      expect(token).toBeGreaterThan(lastToken)
      lastToken = token
      await at('settings:set', 'cpuThreshold', value, '--everywhere')
      expect(JSON.parse(await other('settings:list', '--json'))).toMatchObject({
        settings: [{ key: 'cpuThreshold', value, exceptions: [] }],
      })
    }
  })

  it('restart each other through that group', async () => {
    for (const [at, name] of [
      [atNew, 'old'],
      [atOld, 'new'],
    ] as const) {
      expect(JSON.parse(await at('restart', '--nodes', name, '--json'))).toMatchObject({
        outcome: 'done',
        nodes: [{ name, state: 'restarted' }],
      })
      await mesh.untilAllSee([oldNode, newNode])
    }
  })

  it('notice when the other leaves', async () => {
    const { peerId } = await oldNode.ready()
    expect(await oldNode.rdb(['stop'])).toMatchObject({ code: 0 })
    await until('the new node to see it gone', async () =>
      (await newNode.members()).some(
        ({ record, state }) => record.peerId === peerId && state === 'left',
      ),
    )
  })
})

describe.skipIf(!isHere || postgresBin === null)('PostgreSQL servers in a mixed mesh', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  const ports = { old: 0, new: 0 }

  // The database `of_old` has its primary at the old node and its replica at the new node, and
  // `of_new` the other way round.
  beforeAll(async () => {
    primary = await TestServer.create()
    for (const database of ['of_old', 'of_new']) await primary.sql(`CREATE DATABASE ${database}`)
    replica = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    mesh.isPatient = true
    for (const [name, other] of [
      ['old', 'new'],
      ['new', 'old'],
    ] as const) {
      ports[name] = await freePort()
      const node = await mesh.start(name, {
        checkout: name === 'old' ? checkout : undefined,
        seeds: mesh.nodes[0]?.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
        args: ['--postgres-listen', `127.0.0.1:${ports[name]}`],
        databaseArgs: [
          ...['--db', `of_${name}=${primary.url(`of_${name}`)}`],
          ...['--db', `of_${other}=${replica.url(`of_${other}`)}`],
        ],
      })
      await node.ready()
      // The load of the test's host must not move any read.
      await node.drill(10, 10)
    }
    await mesh.untilAllSee(mesh.nodes)
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  describe.each([
    { at: 'old', database: 'of_new', route: 'local-only', remote: 'primary' },
    { at: 'new', database: 'of_old', route: 'local-only', remote: 'primary' },
    { at: 'old', database: 'of_old', route: 'prefer-remote', remote: 'replica' },
    { at: 'new', database: 'of_new', route: 'prefer-remote', remote: 'replica' },
  ] as const)('a client at the $at node, with the $remote at the other', (place) => {
    const table = `notes_of_${place.at}`
    const hint = `SET reedbase.route = '${place.route}'`
    let client: pg.Client
    beforeAll(async () => {
      client = new pg.Client(`postgres://mesh@127.0.0.1:${ports[place.at]}/${place.database}`)
      await client.connect()
      await client.query(`CREATE TABLE ${table} (id int)`)
    })
    afterAll(() => client.end())

    it('writes at the primary, and reads its write at the replica', async () => {
      let count = 0
      // A read may run at the primary while the replica lags.
      await until('a read at the replica', async () => {
        await client.query('RESET reedbase.route')
        const insert = `INSERT INTO ${table} VALUES (${++count}) RETURNING inet_server_port() AS port`
        expect((await client.query(insert)).rows).toEqual([{ port: primary.port }])
        await client.query(hint)
        const { rows } = await client.query<{ count: number; port: number }>(
          `SELECT count(*)::int, inet_server_port() AS port FROM ${table}`,
        )
        expect(rows).toMatchObject([{ count }])
        return rows[0]?.port === replica.port
      })
    })

    it(`cancels a statement at the ${place.remote}, and goes on`, async () => {
      const server = place.remote === 'primary' ? primary : replica
      await client.query('RESET reedbase.route')
      if (server === replica) await client.query(hint)
      await client.query(server === primary ? 'BEGIN READ WRITE' : 'BEGIN READ ONLY')
      const outcome = client.query('SELECT pg_sleep(600)').catch((error: unknown) => error)
      const sleeping = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
      await until('the statement to run', async () => (await server.sql(sleeping)) === '1')
      await sendCancel(client)
      expect(await outcome).toMatchObject({ code: '57014' })
      await client.query('ROLLBACK')
      expect((await client.query('SELECT 1 AS one')).rows).toEqual([{ one: 1 }])
    })
  })
})

describe.skipIf(!isHere)(`a mesh of ${LAST_RELEASE} with a DuckDB primary and followers`, () => {
  it('upgrades node by node, and loses no acknowledged write', async () => {
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const hosts: Array<{ name: string; listen: number; postgres: number }> = []
    for (const name of ['primary', 'first', 'second'])
      hosts.push({ name, listen: await freePort(), postgres: await freePort() })
    const seed = `127.0.0.1:${hosts[0]?.listen}`
    const nodes: NodeProcess[] = []
    const start = async (at: number, from?: string): Promise<NodeProcess> => {
      const { name, listen, postgres } = hosts[at]!
      const node = await mesh.start(name, {
        checkout: from,
        seeds: at === 0 ? [] : [seed],
        args: ['--listen', `127.0.0.1:${listen}`, '--postgres-listen', `127.0.0.1:${postgres}`],
        databaseArgs: [],
      })
      nodes[at] = node
      await node.ready()
      return node
    }
    const copies = async () =>
      await Promise.all(
        nodes.map(async (node) =>
          (await node.status()).databases.find(({ name }) => name === 'bank'),
        ),
      )
    const untilSettled = async (): Promise<void> => {
      await mesh.untilAllSee(nodes)
      await until('three ready copies, and a synchronous follower', async () => {
        const all = await copies()
        const source = all.find((copy) => copy?.role === 'primary')
        return (
          all.every((copy) => copy?.ready) && source?.replication?.takeover?.synchronousFollower
        )
      })
    }
    const oldRdb = async (node: NodeProcess, ...args: string[]): Promise<string> =>
      outputOf(await node.rdb(args, { checkout }))

    const primary = await start(0, checkout)
    const followers = await Promise.all([start(1, checkout), start(2, checkout)])
    await oldRdb(primary, 'coordination:init')
    await until(
      'all three nodes to vote',
      async () => (await primary.status()).coordination?.voters.length === 3,
    )
    await oldRdb(primary, 'db:create', 'bank', '--sync', '1')
    await oldRdb(primary, 'db:query', 'bank', 'CREATE TABLE ledger (id INTEGER)')
    await Promise.all(followers.map((node) => oldRdb(node, 'db:follow', 'bank')))
    await untilSettled()

    const clients = new LedgerClients(hosts.map(({ postgres }) => postgres))
    onTestFinished(() => clients.stop())
    await clients.untilAllProgress()
    for (const at of [1, 2, 0]) {
      const old = nodes[at]!
      old.child.kill('SIGTERM')
      expect(await old.exited).toMatchObject({ code: 0 })
      const upgraded = await start(at)
      expect(upgraded.runtime?.peerId).toBe(old.runtime?.peerId)
      await untilSettled()
      await clients.untilAllProgress()
    }
    await clients.stop()

    expect(clients.staleReads).toEqual([])
    const ledgers = await Promise.all(hosts.map(({ postgres }) => clients.ownLedgerAt(postgres)))
    const [ids = []] = ledgers
    expect(ledgers).toEqual([ids, ids, ids])
    // A write without an answer may be there or not. Each other id is there once, or was refused.
    expect(ids.filter((id) => !clients.unanswered.has(id))).toEqual(clients.acknowledged)
    expect(new Set(ids).size).toBe(ids.length)
    expect(await nodes[0]?.json(['db:verify', 'bank'])).toMatchObject({
      hasDifferences: false,
      isComplete: true,
      copies: { length: 3 },
    })
  })
})
