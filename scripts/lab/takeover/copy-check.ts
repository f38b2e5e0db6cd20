/** Reads the files of a host's copy with DuckDB itself, without asking its node. */
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { eventually } from '../copies/site.ts'
import type { Call } from './clients.ts'
import { describeCall, type Kept, KEPT_SQL, lostWrites } from './judge.ts'
import type { Site } from './site.ts'

const SNAPSHOT_TIMEOUT_MS = 10_000
/** Reads the blocks that `KEPT_SQL` does not. */
const SCAN_SQL = 'SELECT (SELECT bit_xor(n) FROM ballast), (SELECT sum(k + v) FROM registers)'

/** Says why a copy is unreadable or lacks one of these writes; null if it is good. */
export async function findDefect(
  site: Site,
  host: number,
  acknowledged: readonly Call[],
): Promise<string | null> {
  const folder = join(site.folder, `checked${host}`)
  try {
    const snapshot = (): Promise<string> => takeSnapshot(site, host, folder)
    const path = await eventually('its files', snapshot, SNAPSHOT_TIMEOUT_MS)
    const lost = lostWrites(acknowledged, await readKept(path))
    if (lost[0] === undefined) return null
    return `the copy of host${host} lacks ${lost.length} writes, such as ${describeCall(lost[0])}`
  } catch (error) {
    return `the copy of host${host} is unreadable: ${String(error)}`
  }
}

/** Copies the file and its WAL. @throws Error if the file has changed or moved meanwhile */
async function takeSnapshot(site: Site, host: number, folder: string): Promise<string> {
  const file = await site.fileOf(host)
  const real = realpathSync(file)
  const status = (): string => {
    const { ino, ctimeNs } = statSync(file, { bigint: true })
    return `${ino} ${ctimeNs}`
  }
  const before = status()
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder)
  const path = join(folder, 'copy.duckdb')
  // copyFileSync never returns if the file shrinks meanwhile.
  for (const ending of ['', '.wal', '.wal.checkpoint'])
    if (existsSync(real + ending)) writeFileSync(path + ending, readFileSync(real + ending))
  if (status() !== before || realpathSync(file) !== real) throw new Error(`${file} keeps changing`)
  return path
}

async function readKept(path: string): Promise<Kept> {
  const instance = await DuckDBInstance.create(path, { threads: '1' })
  const connection = await instance.connect()
  try {
    await connection.run('PRAGMA disable_checkpoint_on_shutdown')
    await connection.run(SCAN_SQL)
    const rows = (await connection.runAndReadAll(KEPT_SQL)).getRows()
    return new Map(rows.map(([id, count]) => [Number(id), Number(count)]))
  } finally {
    connection.closeSync()
    instance.closeSync()
  }
}
