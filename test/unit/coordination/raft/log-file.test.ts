import { appendFile, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { ConsensusLog } from '../../../../src/coordination/raft/log-file.ts'
import type { Entry, SavedState, Save } from '../../../../src/coordination/raft/core/types.ts'

const start = (index: number): Entry => ({ kind: 'start', index, term: 1 })
const snapshotAt = (index: number): SavedState['snapshot'] => ({
  index,
  term: 1,
  configuration: { voters: [{ id: 'a', peerId: 'one' }], learners: [] },
  data: new Uint8Array([index]),
})
const ballot = { term: 1, votedFor: 'a' }
const first: SavedState = { ballot, snapshot: snapshotAt(0), entries: [] }

let folder: string
let path: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'mesh-log-'))
  path = join(folder, 'coordination', 'log')
})

afterEach(async () => {
  await rm(folder, { recursive: true })
})

async function save(log: ConsensusLog, ...saves: Array<Partial<Save>>): Promise<void> {
  const whole = saves.map((one) => ({ ballot: null, snapshot: null, entries: [], ...one }))
  await new Promise<void>((resolve, reject) => {
    log.save(whole, (error) => (error === null ? resolve() : reject(error)))
  })
}

async function reopen(): Promise<SavedState> {
  const opened = await ConsensusLog.open(folder)
  if (opened.kind !== 'whole') throw new Error(`the log is ${opened.kind}`)
  await opened.log.close()
  return opened.state
}

it('gives back what was saved, for this user alone', async () => {
  expect(await ConsensusLog.open(folder)).toEqual({ kind: 'none' })
  const log = await ConsensusLog.create(folder, first)
  await save(log, { entries: [start(1), start(2)] }, { entries: [start(2)], ballot })
  await save(log, { entries: [start(3)] })
  await log.close()
  expect(await reopen()).toEqual({ ...first, entries: [1, 2, 3].map(start) })
  expect((await stat(path)).mode & 0o777).toBe(0o600)
})

it('begins anew with each snapshot', async () => {
  const log = await ConsensusLog.create(folder, first)
  await save(log, { entries: [start(1), start(2)] })
  const snapshot = snapshotAt(2)
  await save(log, { entries: [start(3)] }, { ballot, snapshot, entries: [start(3)] })
  await save(log, { entries: [start(4)] })
  await log.close()
  expect(await reopen()).toEqual({ ballot, snapshot, entries: [start(3), start(4)] })
})

it('goes on behind a save that a crash has cut off', async () => {
  const log = await ConsensusLog.create(folder, first)
  await save(log, { entries: [start(1)] })
  await log.close()
  await appendFile(path, 'RBL1 and half of a save')
  const opened = await ConsensusLog.open(folder)
  if (opened.kind !== 'whole') throw new Error(`the log is ${opened.kind}`)
  await save(opened.log, { entries: [start(2)] })
  await opened.log.close()
  expect((await reopen()).entries).toEqual([start(1), start(2)])
})

it('moves a damaged log away', async () => {
  const log = await ConsensusLog.create(folder, first)
  await save(log, { entries: [start(1)] })
  await log.close()
  const bytes = await readFile(path)
  bytes[20] = (bytes[20] as number) ^ 1
  await writeFile(path, bytes)
  const keptAt = `${path}.damaged`
  expect(await ConsensusLog.open(folder)).toEqual({
    kind: 'damaged',
    reason: 'a save has a wrong checksum at byte 0',
    keptAt,
  })
  expect(await readFile(keptAt)).toEqual(bytes)
  expect(await ConsensusLog.open(folder)).toEqual({ kind: 'none' })
})
