/** Checks whether the tables of data files can be read. */
import { open, opendir, stat } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import type { TableNotice, TableReport } from '../../../engines/file-tables.ts'
import { fail, type Finding, ok, warn } from './finding.ts'
import { listed } from '../../output/format.ts'
import { shellWord } from '../../output/shell-word.ts'

/** Magic bytes at both ends of a Parquet file. PARE marks an encrypted file. */
const parquetMagics = ['PAR1', 'PARE']
const magicBytes = 4
const entriesMax = 10_000
const reportedMax = 5
const listedMax = 100

/** Reports the tables that the running node failed to read. */
export function tableFindings(database: string, reports: readonly TableReport[]): Finding[] {
  return reports
    .flatMap(({ name, state, error }) =>
      state === 'failed' && error !== null
        ? [
            fail(
              'databases',
              `the table ${name} of ${database} cannot be read: ${error.message.replace(/\.$/, '')}`,
              error.nextStep,
            ),
          ]
        : [],
    )
    .slice(0, reportedMax)
}

/** Lists the tables in which a doubt fails queries, and those whose texts have got types. */
export function noticeFindings(database: string, reports: readonly TableReport[]): Finding[] {
  const having = (test: (notice: TableNotice) => boolean): string => {
    const names = reports.flatMap(({ name, notices }) => (notices.some(test) ? name : []))
    return names.length === 0 ? '' : listed(names, listedMax)
  }
  const refused = having(({ isDoubt }) => isDoubt === true)
  const retyped = having(({ kind }) => kind === 'converted-text' || kind === 'leading-zeros')
  const command = `rdb db:tables ${database}`
  return [
    refused &&
      warn(
        'databases',
        `doubts fail queries of ${refused} in ${database}`,
        `See their remedies: ${command}`,
      ),
    retyped &&
      ok(
        'databases',
        `columns of ${retyped} in ${database} have other types than their files store: see ${command}`,
      ),
  ].filter((finding) => finding !== '')
}

/** Reports Parquet files whose first and last bytes are not the format's magic bytes. */
export async function parquetFindings(database: string, path: string): Promise<Finding[]> {
  const findings: Finding[] = []
  for await (const file of parquetFiles(path)) {
    if (await isParquet(file)) continue
    findings.push(
      fail(
        'databases',
        `${file} of ${database} is damaged or no Parquet file`,
        `Copy it again from its source, or move it away: ls -l ${shellWord(file)}`,
      ),
    )
    if (findings.length === reportedMax) break
  }
  return findings
}

/** Lists the Parquet files under a path. Skips hidden files and folders, as the engine does. */
async function* parquetFiles(path: string): AsyncIterable<string> {
  const found = await stat(path).catch(() => null)
  // `checkStart` reports a path that cannot be used.
  if (found === null) return
  if (!found.isDirectory()) {
    if (formatOf(path.split(sep).at(-1) ?? '') === 'parquet') yield path
    return
  }
  let entries = 0
  for await (const entry of await opendir(path, { recursive: true })) {
    if (++entries > entriesMax) return
    const file = join(entry.parentPath, entry.name)
    const isHidden = relative(path, file)
      .split(sep)
      .some((part) => part.startsWith('.'))
    if (entry.isFile() && !isHidden && formatOf(entry.name) === 'parquet') yield file
  }
}

async function isParquet(path: string): Promise<boolean> {
  const file = await open(path).catch(() => null)
  // Skip a file that this user cannot open: the node may run as another user.
  if (file === null) return true
  try {
    const { size } = await file.stat()
    const magicAt = async (position: number): Promise<string> => {
      const { buffer, bytesRead } = await file.read(
        Buffer.alloc(magicBytes),
        0,
        magicBytes,
        position,
      )
      return buffer.toString('latin1', 0, bytesRead)
    }
    const start = await magicAt(0)
    return (
      parquetMagics.includes(start) && (await magicAt(Math.max(0, size - magicBytes))) === start
    )
  } finally {
    await file.close()
  }
}
