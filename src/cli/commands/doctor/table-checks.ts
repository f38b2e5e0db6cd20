/** Checks whether the tables of data files can be read. */
import { open, opendir, stat } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import type { TableReport } from '../../../engines/file-tables.ts'
import { fail, type Finding, shellWord } from './finding.ts'

/** Parquet files begin and end with one of them; the second is that of encrypted files. */
const parquetMarks = ['PAR1', 'PARE']
const markBytes = 4
const entriesMax = 10_000
const reportedMax = 5

/** Tables that the running node has failed to read. */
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

/** Parquet files that are damaged or something else, by their first and last bytes. */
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

/** Without hidden folders, as the engine lists them. */
async function* parquetFiles(path: string): AsyncIterable<string> {
  const found = await stat(path).catch(() => null)
  // The checks of a start report a path that cannot be used.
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
  // Other users' files are reported when the node, which may run as another user, reads them.
  if (file === null) return true
  try {
    const { size } = await file.stat()
    const markAt = async (position: number): Promise<string> => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(markBytes), 0, markBytes, position)
      return buffer.toString('latin1', 0, bytesRead)
    }
    const start = await markAt(0)
    return parquetMarks.includes(start) && (await markAt(Math.max(0, size - markBytes))) === start
  } finally {
    await file.close()
  }
}
