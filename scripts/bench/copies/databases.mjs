// The databases of bench copies. Each DuckDB file has a table `marks` for single commits.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { copyFlights } from '../../demo/mesh.mjs'

/** A row of `events` takes about this much of the file. */
const ROW_BYTES = 27
const FILES_A_TABLE = 100

async function create(path, sql) {
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  await connection.run(`${sql}; CREATE TABLE marks (n INTEGER); CHECKPOINT`)
  connection.closeSync()
  instance.closeSync()
}

export async function createFlights(folder) {
  const path = join(folder, 'flights.duckdb')
  await copyFlights(join(folder, 'parquet'))
  await create(path, `CREATE TABLE flights AS FROM '${join(folder, 'parquet', 'flights.parquet')}'`)
  const read = 'SELECT origin, count(*), avg(delay) FROM flights GROUP BY origin'
  return { name: 'flights', path, read }
}

/** Its values are random, so that neither DuckDB nor a link can compress them. */
export async function createEvents(folder, name, megabytes) {
  const path = join(folder, `${name}.duckdb`)
  const rows = Math.round((megabytes * 1e6) / ROW_BYTES)
  await create(
    path,
    `CREATE TABLE events AS SELECT id, (hash(id) % 1000)::INTEGER AS kind, hash(id, 1) AS a,
      hash(-id - 1) AS b, hash(id * 3 + ${rows}) AS c FROM range(${rows}) AS r(id)`,
  )
  const [first, last] = [0.5, 0.51].map((share) => Math.round(rows * share))
  return {
    name,
    path,
    read: 'SELECT kind, count(*), max(a) FROM events GROUP BY kind',
    change: `UPDATE events SET kind = kind + 1, a = hash(a), b = hash(b), c = hash(c)
      WHERE id >= ${first} AND id < ${last}`,
  }
}

/** Tables of 100 CSV files each. */
export async function createFolder(folder, files) {
  const path = join(folder, 'lake')
  for (let table = 0; table < files / FILES_A_TABLE; table++) {
    await mkdir(join(path, `t${table}`), { recursive: true })
    const write = (file) =>
      writeFile(join(path, `t${table}`, `${file}.csv`), `n,place\n0,${table * 1000 + file}\n`)
    await Promise.all(Array.from({ length: FILES_A_TABLE }, (_, file) => write(file)))
  }
  const change = (n) => writeFile(join(path, 't0', '7.csv'), `n,place\n${n},7\n`)
  return { name: 'lake', path, change, newest: 'SELECT max(n) FROM t0' }
}
