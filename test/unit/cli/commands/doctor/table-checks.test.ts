import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import {
  parquetFindings,
  tableFindings,
} from '../../../../../src/cli/commands/doctor/table-checks.ts'
import type { TableReport } from '../../../../../src/engines/file-tables.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-tables-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

it('reports files that are no Parquet, also in subfolders, but no hidden ones', async () => {
  await mkdir(join(folder, 'sub'))
  await mkdir(join(folder, '.hidden'))
  await writeFile(join(folder, 'good.parquet'), 'PAR1 and data PAR1')
  await writeFile(join(folder, 'notes.txt'), 'junk')
  await writeFile(join(folder, '.hidden', 'a.parquet'), 'junk')
  expect(await parquetFindings('shop', folder)).toEqual([])
  await writeFile(join(folder, 'sub', 'cut.parquet'), 'PAR1 and half of the da')
  expect(await parquetFindings('shop', folder)).toMatchObject([
    {
      level: 'fail',
      text: `${join(folder, 'sub', 'cut.parquet')} of shop is damaged or no Parquet file`,
    },
  ])
  await writeFile(join(folder, 'a.parquet'), '')
  expect(await parquetFindings('shop', join(folder, 'a.parquet'))).toHaveLength(1)
  expect(await parquetFindings('shop', join(folder, 'none'))).toEqual([])
})

it('reports tables that the node cannot read', () => {
  const reports = [
    { name: 'good', state: 'ready', error: null },
    { name: 'a', state: 'failed', error: { message: 'It is junk.', nextStep: 'Mend it.' } },
  ] as unknown as TableReport[]
  expect(tableFindings('shop', reports)).toEqual([
    {
      area: 'databases',
      level: 'fail',
      text: 'the table a of shop cannot be read: It is junk',
      remedy: 'Mend it.',
    },
  ])
})
