/** One simulated disk without latency, for tests of a single driver. Import this module first. */
import { mount } from './system-calls.ts'
import { dirname } from 'node:path'
import { onTestFinished } from 'vitest'
import type { State } from '../../../src/databases/replication/core/state.ts'
import { digestOf, hashOf } from '../../../src/databases/replication/hashes.ts'
import { HELD } from '../../unit/databases/replication/takeover/core/fixtures.ts'
import { Scheduler } from '../processes/scheduler.ts'
import { newFile } from './database-file.ts'
import { Disk } from './disk.ts'

export class LoneDisk extends Disk {
  /** Mounts the disk until the test ends. A power cut loses all that was not synced. */
  constructor() {
    const scheduler = Object.assign(new Scheduler(1), { chance: (ratio: number) => ratio > 0 })
    super(scheduler, 'lone')
    onTestFinished(mount([this], scheduler.random))
  }

  /** Makes a file and its folders. Returns its path. */
  put(name: string, content: string | Uint8Array = newFile()): string {
    const path = `${this.path}/${name}`
    this.makeFolders(dirname(path))
    this.write(this.make(path), Buffer.from(content))
    return path
  }

  text(name: string): string | undefined {
    return this.find(`${this.path}/${name}`)?.content.toString()
  }
}

/** Returns a follower's store whose state has a file and a log of one block each. */
export function fakeStore() {
  const contents = new Map([
    ['shop.duckdb', Buffer.from('data')],
    ['shop.duckdb.wal', Buffer.from('log')],
  ])
  const files = new Map(
    [...contents].map(([name, bytes]) => [name, { size: bytes.length, hashes: [hashOf(bytes)] }]),
  )
  const description = {
    kind: 'duckdb',
    root: 'shop.duckdb',
    tables: {},
    strict: false,
    duckdb: '1',
  } as const
  const state: State = { stamp: HELD, description, files, digest: digestOf(files) }
  const store = {
    served: { state } as { state: State } | null,
    hasSpare: true,
    read: ({ file }: { file: string }) => Promise.resolve(contents.get(file) ?? null),
    syncServed: (): Promise<State | null> => Promise.resolve(store.served?.state ?? null),
  }
  return { store, state, contents }
}
