/** Reads the version and the content of a schema or of the folder, and changes the folder. */
import { link, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Client, Transaction } from '../../../src/index.ts'
import { SHAPE } from '../kills/workload.ts'
import { DATABASE, firstText } from '../kills/writer.ts'
import type { Sight } from './ledger.ts'
import { OWN_COPY } from './site.ts'

export const FOLDER = 'shop'
const TIMEOUT_MS = 30_000
const PARTS = 5
const GENERATIONS_KEPT = 30

let serial = 0

/** Each statement has another text, because a node refuses one that ran in two dying engines. */
export function fresh(sql: string, schema = ''): string {
  return `${sql.replaceAll('@', schema)} -- ${++serial}`
}

/** Hashes every row of every table in one transaction. A pause lies after its first statement. */
export function readSchema(client: Client, schema: string, pauseMs = 0): Promise<Sight> {
  const read = async (transaction: Transaction): Promise<Sight> => {
    const ask = async (sql: string): Promise<string> =>
      await firstText(await transaction.query(fresh(sql, schema)))
    const version = Number(await ask('SELECT n::TEXT AS text FROM @.version'))
    await delay(pauseMs)
    const tables = await ask(`SELECT string_agg(table_name, ' ' ORDER BY table_name) AS text
      FROM duckdb_tables() WHERE schema_name = '@'`)
    const hashes = tables
      .split(' ')
      .map((name) => `(SELECT concat_ws(' ', '${name}', count(*), sum(hash(t))) FROM @.${name} t)`)
    const content = await ask(`SELECT concat_ws(chr(10), ${hashes.join()}, (${SHAPE})) AS text`)
    return { version, content }
  }
  const options = { readOnly: true, route: OWN_COPY, timeoutMs: TIMEOUT_MS }
  return client.transaction(DATABASE, read, options)
}

export async function readFolder(client: Client): Promise<Sight> {
  const sql = `SELECT concat_ws(' ', (FROM head), count(*), sum(n)) AS text FROM parts`
  const options = { database: FOLDER, route: OWN_COPY, timeoutMs: TIMEOUT_MS }
  const content = await firstText(await client.query(fresh(sql), options))
  return { version: Number.parseInt(content), content }
}

/** Each version rewrites `head`, adds a file to `parts` and drops one, by switching a link. */
export async function writeFolder(folder: string, version: number): Promise<Sight> {
  const pathOf = (generation: number, ...names: string[]): string =>
    join(folder, 'generations', String(generation), ...names)
  await mkdir(pathOf(version, 'parts'), { recursive: true })
  await writeFile(pathOf(version, 'head.csv'), `version\n${version + 10}\n`)
  let [count, sum] = [0, 0]
  for (let part = Math.max(0, version - PARTS + 1); part <= version; part++) {
    const [name, rows, n] = [`${part}.csv`, 1 + ((part * 7_919) % 20_000), 1_000_000 + part]
    const path = pathOf(version, 'parts', name)
    if (part < version) await link(pathOf(version - 1, 'parts', name), path)
    else await writeFile(path, `n\n${`${n}\n`.repeat(rows)}`)
    count += rows
    sum += rows * n
  }
  await symlink(pathOf(version), join(folder, 'next'))
  await rename(join(folder, 'next'), join(folder, FOLDER))
  await rm(pathOf(version - GENERATIONS_KEPT), { recursive: true, force: true })
  return { version: version + 10, content: `${version + 10} ${count} ${sum}` }
}
