/**
 * Each line that docs/guides/connect.md shows for a PostgreSQL client, run as it stands there but
 * for the port and the name of the database. Lines of clients that are not installed are skipped.
 */
import { spawnSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { freePort } from '../support/processes/free-port.ts'
import { GuideShell } from '../support/processes/guide-shell.ts'
import {
  announceMissing,
  clientPrograms,
} from '../integration/servers/postgres/clients/client-programs.ts'
import { SampleNode, sampleDatabases } from '../support/processes/sample-node.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings()

const root = fileURLToPath(new URL('../..', import.meta.url))
const guide = await readFile(join(root, 'docs/guides/connect.md'), 'utf8')
const lines = [...guide.matchAll(/^\| ([^|]+?) +\| `([^`]+)` +\|$/gm)].map(
  ([, client = '', line = '']) => ({ client, line }),
)
const blocks = [...guide.matchAll(/^```(sh|sql)\n(.*?)^```$/gms)].map(
  ([, kind = '', text = '']) => ({ kind, text }),
)

const SQL = 'SELECT count(*) FROM orders'
const hasPsql = spawnSync('psql', ['--version']).status === 0
if (!hasPsql) announceMissing('psql', 'postgresql-client')

const python =
  (imports: string, use: string) =>
  (line: string): string =>
    `import asyncio\nimport ${imports}\n${use.replace('LINE', line)}\n`
const cursor = `cursor = LINE.cursor()\ncursor.execute("${SQL}")\nprint(cursor.fetchone()[0])`
const node = (imports: string, use: string) => (line: string) =>
  `${imports}\nconst client = ${line}\nconsole.log(${use})\nawait client.end()\n`

/** Programs around a line of the guide, by client. They print the number of orders. */
const programs: Readonly<Record<string, readonly [file: string, (line: string) => string]>> = {
  psql: ['run.sh', (line) => `${line} -X -A -t -c '${SQL}'`],
  pgbench: [
    'run.sh',
    (line) => `echo '${SQL};' > query.sql; ${line} | grep -q '10/10' && echo 1000`,
  ],
  pg_dump: ['run.sh', (line) => `${line} -t orders | grep -c ':00\t[tf]\t'`],
  'pg (Node)': [
    'run.mjs',
    node("import pg from 'pg'", `(await client.query('${SQL}')).rows[0].count`),
  ],
  postgres: [
    'run.mjs',
    node("import postgres from 'postgres'", `(await client\`${SQL}\`)[0].count`),
  ],
  psycopg2: ['run.py', python('psycopg2', cursor)],
  psycopg: ['run.py', python('psycopg', cursor)],
  SQLAlchemy: [
    'run.py',
    python(
      'sqlalchemy',
      `from sqlalchemy import create_engine\nprint(LINE.execute("${SQL}").scalar())`,
    ),
  ],
  asyncpg: [
    'run.py',
    python(
      'asyncpg',
      `async def main():\n    client = LINE\n    print(await client.fetchval("${SQL}"))\nasyncio.run(main())`,
    ),
  ],
  JDBC: [
    'Run.java',
    (line) => `import java.sql.*;
class Run {
  public static void main(String[] args) throws SQLException {
    ResultSet rows = ${line}.createStatement().executeQuery("${SQL}");
    rows.next();
    System.out.println(rows.getInt(1));
  }
}`,
  ],
  ODBC: ['run.py', python('pyodbc', cursor.replace('LINE', 'pyodbc.connect("LINE")'))],
  'lib/pq (Go)': [
    'run.go',
    (line) => `package main
import (
  "database/sql"
  "fmt"
  _ "github.com/lib/pq"
)
func main() {
  db, err := ${line}
  count := 0
  if err == nil { err = db.QueryRow("${SQL}").Scan(&count) }
  if err != nil { panic(err) }
  fmt.Println(count)
}`,
  ],
}

/** What runs the file of a client; null where its package is missing. */
function runnerOf(client: string): { command: readonly string[]; env?: NodeJS.ProcessEnv } | null {
  const [file = ''] = programs[client] ?? []
  if (file.endsWith('.sh')) return hasPsql ? { command: ['bash', '-o', 'pipefail', '-e'] } : null
  if (file.endsWith('.mjs')) return { command: [process.execPath] }
  const names: Readonly<Record<string, string>> = {
    JDBC: 'pgjdbc',
    ODBC: 'psqlodbc',
    'lib/pq (Go)': 'lib/pq',
  }
  const program = clientPrograms.find((other) => other.client === (names[client] ?? client))
  if (program === undefined) throw new Error(`nothing runs the line of ${client}`)
  if (program.command === null) announceMissing(client, program.packages)
  return program.command === null
    ? null
    : { command: program.command.slice(0, -1), env: program.env ?? {} }
}

let sample: SampleNode
beforeAll(async () => {
  sample = await SampleNode.start()
})
afterAll(async () => {
  await sample.stop()
})

/** The guide's own database and port stand for those of the test. */
const adapted = (text: string, database: string): string =>
  text.replaceAll('7432', String(sample.port)).replaceAll('sales', database)

describe('lines for clients', () => {
  it('are found', () => {
    expect(lines.map(({ client }) => client)).toEqual(Object.keys(programs))
  })

  for (const { client, line } of lines) {
    const runner = runnerOf(client)
    // Only a server has what pg_dump asks for.
    const database = client === 'pg_dump' ? 'store' : 'shop'
    it.skipIf(runner === null || !sampleDatabases.includes(database))(client, async () => {
      const [file = '', programOf = String] = programs[client] ?? []
      const text = programOf(adapted(line, database))
      const path = join(sample.node.dataDir, file)
      await writeFile(path, text)
      const [command = '', ...args] = runner?.command ?? []
      // Node finds packages beside its program, which therefore comes by stdin.
      const isNode = command === process.execPath
      const { code, stdout, stderr } = await sample.run(
        command,
        isNode ? ['--input-type=module', '-'] : [...args, path],
        database,
        {
          env: runner?.env ?? {},
          cwd: isNode ? root : sample.node.dataDir,
          stdin: isNode ? text : '',
        },
      )
      expect([code, stdout.trim()], stderr).toEqual([0, '1000'])
    })
  }
})

describe.skipIf(!hasPsql)('examples with psql', () => {
  it('run', async () => {
    const shown = blocks.flatMap(({ kind, text }) =>
      kind === 'sh' ? text.split('\n').filter((line) => line.startsWith('psql')) : [],
    )
    expect(shown.length).toBeGreaterThan(1)
    for (const line of shown) {
      const { code, stderr } = await sample.run('bash', ['-c', adapted(line, 'shop')], 'shop')
      expect([code, stderr]).toEqual([0, ''])
    }
  })

  it('reach a node that is opened to other hosts, with a password over TLS', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-connect-'))
    const shell = await GuideShell.create({
      folder,
      dataDir: join(folder, 'node'),
      replacements: [['7432', String(await freePort())]],
    })
    onTestFinished(async () => {
      await shell.run('rdb stop')
      await rm(folder, { recursive: true })
    })
    const [addUser, start] = guide.match(/^rdb .*/gm) ?? []
    const { stdout, stderr } = await shell.run(`
      mkdir sales && printf 'amount\\n41\\n' > sales/orders.csv
      openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node -keyout server.key -out server.crt
      export PGPASSWORD=a-long-password
      echo $PGPASSWORD | ${addUser}
      ${start} --background --listen 127.0.0.1:0 --http-listen off
      psql -XAt 'postgres://grafana@127.0.0.1:7432/sales?sslmode=require' -c 'TABLE orders'`)
    expect(stdout, stderr).toMatch(/^41$/m)
  })

  it.each(sampleDatabases)('tell where a query of %s ran', async (database) => {
    const stdin = blocks.find(({ kind }) => kind === 'sql')?.text ?? ''
    const { code, stdout, stderr } = await sample.run('psql', ['-X', '-A', '-t', '-q'], database, {
      stdin,
    })
    expect([code, stdout.split('\n')[0]]).toEqual([0, '1000'])
    expect(stdout).toMatch(/^sample: /m)
    expect(stderr).toMatch(/^NOTICE: {2}ran on sample: [^]+$/)
  })
})
