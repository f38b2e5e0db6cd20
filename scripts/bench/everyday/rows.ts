/** The everyday work that the bench measures. */
import type { Target } from '../rounds.ts'
import { pgbench, type Site } from './site.ts'

export interface Row {
  readonly name: string
  readonly unit: '/s' | 'ms'
  readonly measure: (site: Site) => Promise<number>
  /** Runs the same work at PgBouncer's port. */
  readonly atBouncer?: (port: number) => Promise<number>
  /** The number of clients with which DuckDB's own library runs the same work. */
  readonly bareClients?: number
  readonly target?: Target
  /** Runs the work a number of times, so that a slow build has compiled its code too. */
  readonly warmUp?: (site: Site) => Promise<unknown>
}

const ONE_SECOND = ['--no-vacuum', '--time', '1']
const TO_BARE: Target = { peer: 'the library', ratio: 0.45 }
const ANY_ITEM = '\\set id random(1, 100000)'
const READ = 'SELECT n, name FROM items WHERE id = :id;'
const INSERT = "INSERT INTO events VALUES (:id, 'note');"
const CHANGE = ['BEGIN;', 'UPDATE items SET n = n + 1 WHERE id = :id;', INSERT, 'COMMIT;']
const REPORT = `SELECT region, extract(year FROM day), sum(price * qty), avg(price), count(*)
  FROM sales WHERE day >= DATE '2024-03-01' GROUP BY 1, 2 ORDER BY 1, 2;`

/** Returns pgbench's flags for this many transactions of all clients together. */
function counted(flags: string, transactions: number): string[] {
  const each = Math.ceil(transactions / Number(/-c (\d+)/.exec(flags)?.[1] ?? 1))
  return ['--no-vacuum', ...flags.replace(/ --time \d+/, '').split(' '), `--transactions=${each}`]
}

function server(name: string, flags: string, warmUps: number): Row {
  const run = (port: number): Promise<number> =>
    pgbench(port, [...ONE_SECOND, ...flags.split(' '), 'server'])
  return {
    name: `PostgreSQL, ${name}`,
    unit: '/s',
    measure: ({ port }) => run(port),
    atBouncer: run,
    warmUp: ({ port }) => pgbench(port, [...counted(flags, warmUps), 'server']),
  }
}

function duck(name: string, flags: string, warmUps: number, ...lines: readonly string[]): Row {
  const run = async (site: Site, all: readonly string[]): Promise<number> =>
    await pgbench(site.port, [...all, '-f', await site.script(lines.join('\n')), 'duck'])
  return {
    name: `DuckDB, ${name}`,
    unit: '/s',
    measure: (site) => run(site, [...ONE_SECOND, ...flags.split(' ')]),
    warmUp: (site) => run(site, counted(flags, warmUps)),
  }
}

export const ROWS: readonly Row[] = [
  server('reads with literals, 16 clients', '-S -M simple -c 16', 30_000),
  server('reads with parameters, 16 clients', '-S -M extended -c 16', 30_000),
  server('writes with literals, 16 clients', '-N -M simple -c 16', 4_000),
  server('writes with parameters, 16 clients', '-N -M extended -c 16', 4_000),
  {
    ...server('a connection for each read, 4 clients', '-S -C -c 4', 10_000),
    target: { peer: 'PgBouncer', ratio: 0.33 },
  },
  // The logins count towards pgbench's time, and may take over a second.
  server('reads with parameters, 400 clients', '-S -M extended -c 400 --time 4', 20_000),
  {
    ...duck('reads with parameters, 16 clients', '-M extended -c 16', 10_000, ANY_ITEM, READ),
    ...{ bareClients: 16, target: TO_BARE },
  },
  {
    ...duck('reads with parameters, 1 client', '-M extended', 500, ANY_ITEM, READ),
    ...{ bareClients: 1, target: TO_BARE },
  },
  duck('reads with literals, 1 client', '-M simple', 1_000, ANY_ITEM, READ),
  duck('inserts with literals, 1 client', '-M simple', 200, ANY_ITEM, INSERT),
  duck('inserts with parameters, 16 clients', '-M extended -c 16', 1_000, ANY_ITEM, INSERT),
  duck('transactions, 16 clients', '-M extended -c 16', 200, ANY_ITEM, ...CHANGE),
  duck(
    'transactions with pauses of 5 ms, 16 clients',
    '-M extended -c 16',
    100,
    ANY_ITEM,
    CHANGE.join('\n\\sleep 5 ms\n'),
  ),
  duck(
    'transactions on five rows, 16 clients',
    '-M extended -c 16',
    100,
    '\\set id random(1, 5)',
    ...CHANGE,
  ),
  duck('an analytic query of 2 million rows', '-M simple', 2, REPORT),
  {
    name: 'the first query of a CSV file of 200,000 rows',
    unit: 'ms',
    measure: async (site) => (await site.timeNewNode()).queryMs,
  },
  {
    name: "a node's start",
    unit: 'ms',
    measure: async (site) => (await site.timeNewNode()).startMs,
  },
]
