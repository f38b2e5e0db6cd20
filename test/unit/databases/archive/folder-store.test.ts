import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { checkNewArchive } from '../../../../src/databases/archive/checks.ts'
import { FolderStore } from '../../../../src/databases/archive/stores/folder-store.ts'

it('begins an archive only in a folder whose parent exists', async () => {
  const drive = await mkdtemp(join(tmpdir(), 'drive-'))
  onTestFinished(() => rm(drive, { recursive: true }))
  const folder = join(drive, 'backups', 'shop')
  const store = new FolderStore(folder, new AbortController().signal)
  await expect(checkNewArchive(folder)).rejects.toThrow(/backups does not exist/)
  await expect(store.makeFolder('one/states')).rejects.toThrow(/backups does not exist/)
  expect(await readdir(drive)).toEqual([])
  await mkdir(join(drive, 'backups'))
  await store.makeFolder('one/states')
  expect([await checkNewArchive(folder), await readdir(folder)]).toEqual([[], ['one']])
})
