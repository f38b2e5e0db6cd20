/** The everyday work that the bench measures. */
import { pgbench, type Site } from './site.ts'

export interface Row {
  readonly name: string
  readonly unit: '/s' | 'ms'
  readonly measure: (site: Site) => Promise<number>
  /** Runs the same work at PgBouncer's port. */
  readonly atBouncer?: (port: number) => Promise<number>
}

const ONE_SECOND = ['--no-vacuum', '--time', '1']
const ANY_ITEM = '\\set id random(1, 100000)'
const READ = 'SELECT n, name FROM items WHERE id = :id;'
const INSERT = "INSERT INTO events VALUES (:id, 'note');"
const CHANGE = ['BEGIN;', 'UPDATE items SET n = n + 1 WHERE id = :id;', INSERT, 'COMMIT;']
const REPORT = `SELECT region, extract(year FROM day), sum(price * qty), avg(price), count(*)
  FROM sales WHERE day >= DATE '2024-03-01' GROUP BY 1, 2 ORDER BY 1, 2;`

function server(name: string, flags: string): Row {
  const run = (port: number): Promise<number> =>
    pgbench(port, [...ONE_SECOND, ...flags.split(' '), 'server'])
  return {
    name: `PostgreSQL, ${name}`,
    unit: '/s',
    measure: ({ port }) => run(port),
    atBouncer: run,
  }
}

function duck(name: string, flags: string, ...lines: readonly string[]): Row {
  const measure = async (site: Site): Promise<number> => {
    const script = await site.script(lines.join('\n'))
    return await pgbench(site.port, [...ONE_SECOND, ...flags.split(' '), '-f', script, 'duck'])
  }
  return { name: `DuckDB, ${name}`, unit: '/s', measure }
}

export const ROWS: readonly Row[] = [
  server('reads with literals, 16 clients', '-S -M simple -c 16'),
  server('reads with parameters, 16 clients', '-S -M extended -c 16'),
  server('writes with literals, 16 clients', '-N -M simple -c 16'),
  server('writes with parameters, 16 clients', '-N -M extended -c 16'),
  server('a connection for each read, 4 clients', '-S -C -c 4'),
  // The logins count towards pgbench's time, and may take over a second.
  server('reads with parameters, 400 clients', '-S -M extended -c 400 --time 4'),
  duck('reads with literals, 1 client', '-M simple', ANY_ITEM, READ),
  duck('reads with parameters, 1 client', '-M extended', ANY_ITEM, READ),
  duck('reads with parameters, 16 clients', '-M extended -c 16', ANY_ITEM, READ),
  duck('inserts with literals, 1 client', '-M simple', ANY_ITEM, INSERT),
  duck('inserts with parameters, 16 clients', '-M extended -c 16', ANY_ITEM, INSERT),
  duck('transactions, 16 clients', '-M extended -c 16', ANY_ITEM, ...CHANGE),
  duck(
    'transactions with pauses of 5 ms, 16 clients',
    '-M extended -c 16',
    ANY_ITEM,
    CHANGE.join('\n\\sleep 5 ms\n'),
  ),
  duck(
    'transactions on five rows, 16 clients',
    '-M extended -c 16',
    '\\set id random(1, 5)',
    ...CHANGE,
  ),
  duck('an analytic query of 2 million rows', '-M simple', REPORT),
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
