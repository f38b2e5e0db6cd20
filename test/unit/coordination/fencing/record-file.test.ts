import { chmod, cp, mkdir, mkdtemp, rename, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { markRestored, RecordFile } from '../../../../src/coordination/fencing/record-file.ts'

const record = { highest: 7, sinceWallMs: 5, isRestored: false }
let folder: string
let dataDir: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-fencing-'))
  dataDir = join(folder, 'data')
  await mkdir(dataDir)
  await new RecordFile(dataDir).write(record)
})
afterEach(() => rm(folder, { recursive: true }))

it('trusts a file that was moved or got another mode', async () => {
  await chmod(join(dataDir, 'fencing.json'), 0o400)
  await rename(dataDir, join(folder, 'moved'))
  expect(await new RecordFile(join(folder, 'moved')).read()).toEqual(record)
})

it('recognizes a copy, also one that keeps the times', async ({ skip }) => {
  const createdNs = async (path: string): Promise<bigint> =>
    (await stat(join(path, 'fencing.json'), { bigint: true })).birthtimeNs
  const original = await createdNs(dataDir)
  if (original === 0n) skip('this file system keeps no creation times')
  const copy = join(folder, 'copy')
  // The clock of a file system moves in steps of some milliseconds.
  do await cp(dataDir, copy, { recursive: true, preserveTimestamps: true })
  while ((await createdNs(copy)) === original)
  expect(await new RecordFile(copy).read()).toEqual({ ...record, isRestored: true })
})

it('marks a restored file, and creates one that is missing', async () => {
  await markRestored(dataDir, 9)
  await markRestored(folder, 9)
  expect(await new RecordFile(dataDir).read()).toEqual({ ...record, isRestored: true })
  expect(await new RecordFile(folder).read()).toEqual({
    highest: 0,
    sinceWallMs: 9,
    isRestored: true,
  })
})

it('names the way out of a damaged file', async () => {
  await writeFile(join(dataDir, 'fencing.json'), '{"highest":-1}')
  await expect(new RecordFile(dataDir).read()).rejects.toMatchObject({
    code: 'ERR_DATA_DIR_UNUSABLE',
    nextStep: expect.stringContaining('coordination:raise-tokens') as string,
  })
})
