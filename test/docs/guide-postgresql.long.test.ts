/**
 * Runs docs/guides/postgresql.md: two nodes as its first commands start them, at a real server,
 * then every other `sh` line at it, and those of docs/guides/consistency.md.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { freePort } from '../support/processes/free-port.ts'
import { guideBlocks, GuideShell } from '../support/processes/guide-shell.ts'
import { postgresBin, TestServer } from '../support/processes/postgres.ts'
import {
  type CommandResult,
  type NodeProcess,
  TestMesh,
  until,
} from '../support/processes/nodes.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings(
  /^Database users is paused/,
  /^The clients that log in to users as "app" run as/,
  /^The server .* does not answer/,
  // One node lists two servers that are down. Its alerts fire if the later tests take long enough.
  /^alert fired: (?:The server of users at \S+ is down|users has one copy left)/,
)

const lines = [
  ...(await guideBlocks('docs/guides/postgresql.md')),
  ...(await guideBlocks('docs/guides/consistency.md')),
].flatMap(({ script }) => script.trimEnd().replace('mesh@', 'watcher@').split('\n'))
const [startListing = '', load = '', showReads = '', start = '', startJoined = '', ...commands] =
  lines
const TENANTS = `CREATE ROLE app LOGIN PASSWORD 'own';
  CREATE TABLE letters AS SELECT unnest('{app,other}'::text[]) AS tenant;
  ALTER TABLE letters ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own ON letters USING (tenant = current_user);
  GRANT SELECT ON people, letters TO app`

describe.skipIf(postgresBin === null)('docs/guides/postgresql.md', () => {
  let server: TestServer
  let mesh: TestMesh
  let node: NodeProcess
  const results = new Map<string, CommandResult>()
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE DATABASE users')
    await server.sql(
      "CREATE TABLE people (id int PRIMARY KEY, name text); INSERT INTO people VALUES (1, 'Ada'), (2, 'Edsger')",
      'users',
    )
    // The test's own superuser has the name of the guide's role.
    const guide = await readFile('docs/guides/postgresql.md', 'utf8')
    for (const [sql] of guide.matchAll(/(?<=`)(?:CREATE ROLE mesh|GRANT [^`]* people) [^`]*/g))
      await server.sql(sql.replace('mesh', 'watcher').replace('…', 'any'), 'users')
    await server.sql(TENANTS, 'users')
    await server.allow([
      'host all,replication mesh 127.0.0.1/32 trust',
      'host all all 127.0.0.1/32 scram-sha-256',
    ])
    mesh = await TestMesh.create()
    const passFile = join(mesh.folder, 'pgpass')
    await writeFile(passFile, '*:*:*:watcher:any\n', { mode: 0o600 })
    const database = /--db '(\S+)'/.exec(start)?.[1] ?? ''
    node = await mesh.start('db1', {
      databaseArgs: [
        '--db',
        database
          .replace('127.0.0.1:5432', `127.0.0.1:${server.port}`)
          .replace('/etc/reedbase/pgpass', passFile),
      ],
    })
    await node.ready()
    for (const line of commands)
      results.set(
        line,
        await node.rdb(
          [...line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)]
            .map(([, quoted, single, plain]) => quoted ?? single ?? plain ?? '')
            .slice(1),
        ),
      )
  })
  afterAll(async () => {
    await mesh.stop()
    await server.remove()
  })

  it('its commands do what they are shown to do', () => {
    expect(start).toMatch(/^rdb start --name db1 --listen \S+ --db 'users=postgres:\/\//)
    expect(results.size).toBeGreaterThan(3)
    for (const [line, { code, stderr }] of results)
      expect([line, code, stderr], line).toEqual([line, 0, expect.any(String)])
    expect(results.get('rdb db:query users "SELECT name FROM people ORDER BY id"')?.stdout).toMatch(
      /Ada[^]*Edsger[^]*Grace/,
    )
    expect(
      [...results].filter(([line]) => line.includes('--param')).map(([, { stdout }]) => stdout),
    ).toEqual([
      '{"name":"Grace"}\n',
      '{"name":"Ada"}\n{"name":"Grace"}\n',
      '{"name":"Ada"}\n{"name":"Grace"}\n',
    ])
    expect(results.get('rdb db:nodes users')?.stdout).toContain('primary')
  })

  it('its first commands spread reads over the servers, and show that', async () => {
    const replicas = [await TestServer.replicaOf(server), await TestServer.replicaOf(server)]
    const hosts = [server, ...replicas].map(({ port }) => `127.0.0.1:${port}`)
    const port = await freePort()
    const shell = await GuideShell.create({
      folder: mesh.folder,
      dataDir: join(mesh.folder, 'balancer'),
      replacements: [
        ['-p 7432', `-p ${port}`],
        ['pg1,pg2,pg3', hosts.join()],
        ['/etc/reedbase', mesh.folder],
      ],
    })
    onTestFinished(async () => {
      await shell.run('rdb stop')
      for (const replica of replicas) await replica.remove()
    })
    // On a busy machine, round trips differ by more than the default tie of 1 ms.
    await writeFile(join(mesh.folder, 'near.yaml'), 'routing: { choice: { tie: 1s } }')
    const flags = `--config near.yaml --listen 127.0.0.1:0 --http-listen off --postgres-listen 127.0.0.1:${port}`
    const { code, stdout, stderr } = await shell.run(
      [
        `${startListing} --background ${flags}`,
        'export PGPASSWORD=own',
        load,
        showReads,
        `psql -Ath 127.0.0.1 -p ${port} -U app users -c 'SELECT array_agg(tenant) FROM letters'`,
      ].join('\n'),
    )
    expect(code, stderr).toBe(0)
    expect(stdout).toContain('{app}')
    expect(await readFile('README.md', 'utf8')).toContain(startListing.replace('watcher@', 'mesh@'))
    expect(hosts.filter((host) => stdout.includes(`% at ${host}`)).length, stdout).toBeGreaterThan(
      1,
    )
  })

  it('its first command finds the primary among servers that are down', async () => {
    const hosts = [await freePort(), server.port, await freePort()].map(
      (port) => `127.0.0.1:${port}`,
    )
    const database = (/--db '(\S+)'/.exec(startListing)?.[1] ?? '')
      .replace('pg1,pg2,pg3', hosts.join())
      .replace('/etc/reedbase/pgpass', join(mesh.folder, 'pgpass'))
    const app = await mesh.start('app', { databaseArgs: ['--db', database] })
    await app.ready()
    const { stdout } = await app.rdb([
      'db:query',
      'users',
      "INSERT INTO people VALUES (9, 'Ada') RETURNING name",
    ])
    expect(stdout).toContain('Ada')
    const shown = (await app.rdb(['db:nodes', 'users'])).stdout
    for (const host of hosts) expect(shown).toContain(host)
  })

  it("a node that joins has the load of a listed server's host", async () => {
    expect(startJoined.replace(' --listen 0.0.0.0:7400 --seed pg1:7400', '')).toBe(startListing)
    const database = (/--db '(\S+)'/.exec(startJoined)?.[1] ?? '')
      .replace('pg1,pg2,pg3', `127.0.0.1:${server.port}`)
      .replace('/etc/reedbase/pgpass', join(mesh.folder, 'pgpass'))
    const seeds = (await node.ready()).tcpMultiaddrs.slice(0, 1)
    const app = await mesh.start('joined', { seeds, databaseArgs: ['--db', database] })
    await app.ready()
    await node.drill(77, 10)
    await until('its load', async () =>
      /77\s?%/.test((await app.rdbHere(['db:nodes', 'users'])).stdout),
    )
  })

  it('the log names the server and no password', async () => {
    const log = await node.log()
    expect(log).toContain('watcher@127.0.0.1')
    expect(log).not.toContain('pgpass')
  })
})
