import { cp, mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { writeState } from '../../../../src/databases/replication/backups/write-state.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { hashOf } from '../../../../src/databases/replication/hashes.ts'

const bytes = Buffer.from('rows')
const state: State = {
  stamp: { identity: '1', epoch: 1, sequence: 1, run: 'ab', mark: null },
  description: { kind: 'duckdb', root: 'a.duckdb', tables: {}, strict: false, duckdb: '2.0.0' },
  files: new Map([['a.duckdb', { size: bytes.length, hashes: [hashOf(bytes)] }]]),
  digest: '',
}

function write(path: string, meanwhile = () => Promise.resolve()): Promise<State> {
  return writeState(() => Promise.resolve({ state, fetch: () => meanwhile().then(() => bytes) }), {
    database: 'a',
    path,
    checkpoint: () => Promise.resolve(),
    onProgress: () => undefined,
    signal: new AbortController().signal,
  })
}

it('marks an unfinished file, and removes only the drafts of dead processes', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-drafts-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  let unfinished: string[] = []
  await write(join(folder, 'one'), async () => {
    const [draft = ''] = await readdir(folder)
    unfinished = await readdir(join(folder, draft), { recursive: true })
    const filter = (path: string): boolean => !basename(path).startsWith('lock.')
    await cp(join(folder, draft), join(folder, 'dead.partial-abc123'), { recursive: true, filter })
    await mkdir(join(folder, 'mine.partial-backup'))
    await write(join(folder, 'two'))
  })
  expect(unfinished.filter((name) => name.includes('duckdb'))).toEqual([
    'UNFINISHED/a.duckdb.unfinished',
  ])
  expect(await readdir(folder)).toEqual(['mine.partial-backup', 'one', 'two'])
  expect(await readFile(join(folder, 'one'))).toEqual(bytes)
})
