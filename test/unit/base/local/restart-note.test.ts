import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { readRestartNote, writeRestartNote } from '../../../../src/base/local/restart-note.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rdb-note-'))
})
afterEach(() => rm(folder, { recursive: true }))

const note = {
  untilWallMs: 5,
  problem: null,
  meshPort: 1,
  httpPort: null,
  postgresPort: 2,
  members: ['/ip4/127.0.0.1/tcp/1'],
}

it('reads the note that was written, and none without one', async () => {
  expect(await readRestartNote(folder)).toBeNull()
  await writeRestartNote(folder, note)
  expect(await readRestartNote(folder)).toEqual(note)
})

it('ignores a note of another version, so that an upgraded node starts', async () => {
  await writeRestartNote(folder, note)
  const path = join(folder, 'restarting.json')
  const { meshPort: _, ...older } = JSON.parse(await readFile(path, 'utf8')) as typeof note
  await writeFile(path, JSON.stringify(older))
  expect(await readRestartNote(folder)).toBeNull()
})
