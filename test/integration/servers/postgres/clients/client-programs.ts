/** Small programs in several languages, each with the PostgreSQL client that it uses. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const folder = fileURLToPath(new URL('programs', import.meta.url))
const GO_PACKAGES = '/usr/share/gocode'
const JDBC = '/usr/share/java/postgresql.jar'

export interface ClientProgram {
  readonly client: string
  /** Debian's packages that it needs. */
  readonly packages: string
  /** File and arguments; null where a package is missing. */
  readonly command: readonly string[] | null
  readonly env?: NodeJS.ProcessEnv
}

const succeeds = (file: string, ...args: string[]): boolean => spawnSync(file, args).status === 0

/** Debian's packages are found by Debian's interpreter, which may not be the first in the PATH. */
function python(client: string, file: string, packages: string, modules: string): ClientProgram {
  const interpreter = ['python3', '/usr/bin/python3'].find((path) =>
    succeeds(path, '-c', `import ${modules}`),
  )
  return {
    client,
    packages,
    command: interpreter === undefined ? null : [interpreter, join(folder, file)],
  }
}

const odbc = python('psqlodbc', 'odbc_client.py', 'python3-pyodbc odbc-postgresql', 'pyodbc')
const hasOdbcDriver = spawnSync('odbcinst', ['-q', '-d', '-n', 'PostgreSQL Unicode']).status === 0
const hasJava = existsSync(JDBC) && succeeds('javac', '-version')
const hasGo = existsSync(join(GO_PACKAGES, 'src/github.com/lib/pq')) && succeeds('go', 'version')

export const clientPrograms: readonly ClientProgram[] = [
  python('psycopg2', 'psycopg2_client.py', 'python3-psycopg2', 'psycopg2'),
  python('psycopg', 'psycopg_client.py', 'python3-psycopg', 'psycopg'),
  python(
    'SQLAlchemy',
    'sqlalchemy_client.py',
    'python3-sqlalchemy python3-psycopg2',
    'sqlalchemy, psycopg2',
  ),
  python('asyncpg', 'asyncpg_client.py', 'python3-asyncpg', 'asyncpg'),
  { ...odbc, command: hasOdbcDriver ? odbc.command : null },
  {
    client: 'pgjdbc',
    packages: 'libpostgresql-jdbc-java default-jdk-headless',
    command: hasJava ? ['java', '-cp', JDBC, join(folder, 'PgjdbcClient.java')] : null,
  },
  {
    client: 'lib/pq',
    packages: 'golang-github-lib-pq-dev golang-go',
    command: hasGo ? ['go', 'run', join(folder, 'pq_client.go')] : null,
    env: { GO111MODULE: 'off', GOPATH: GO_PACKAGES, CGO_ENABLED: '0', GOFLAGS: '' },
  },
]

/** Says on the terminal which tests do not run, and what would let them run. */
export function announceMissing(client: string, packages: string): void {
  process.stderr.write(
    `\nSKIPPED: the tests of ${client} need its package (apt-get install ${packages})\n\n`,
  )
}
