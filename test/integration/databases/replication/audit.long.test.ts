import { chmod, mkdtemp, rm, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { CopyStore } from '../../../../src/databases/replication/follower/copy-store.ts'
import { Guard } from '../../../../src/databases/replication/follower/guard.ts'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { VirtualClock } from '../../../support/clock.ts'

it('the audit finds a change that leaves the size and the time of a file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-audit-'))
  const closing = new AbortController()
  onTestFinished(async () => {
    closing.abort()
    await rm(folder, { recursive: true })
  })
  const clock = new VirtualClock()
  const deps = { database: 'd', folder, signal: closing.signal, clock, log: silentLog }
  const store = new CopyStore({ ...deps, untilReleased: () => Promise.resolve() })
  const bytes = Buffer.from('n\n1\n')
  const files = new Map([['t.csv', { size: bytes.length, hashes: [hashOf(bytes)] }]])
  const state: State = {
    stamp: { identity: '1', epoch: 1, sequence: 1, run: 'r', mark: null },
    description: { kind: 'file', root: 't.csv', tables: {}, strict: false, duckdb: '2.0.0' },
    files,
    digest: digestOf(files),
  }
  await store.open(null)
  await store.advance(state, {
    fetch: () => Promise.resolve(bytes),
    onBytes: () => undefined,
    onShowing: () => undefined,
    mayAppend: false,
  })
  const path = store.pathOf(state.description)
  await utimes(path, 1, 1)
  await store.served?.slot.scan(closing.signal)
  await chmod(path, 0o600)
  await writeFile(path, 'n\n2\n')
  await utimes(path, 1, 1)

  const damaged: string[] = []
  const guard = new Guard({ ...deps, store, onDamage: (names) => damaged.push(...names) })
  await guard.vet()
  expect(damaged).toEqual([])
  clock.advance(60_000)
  await vi.waitFor(() => expect(damaged).toEqual(['t.csv']), { timeout: 30_000 })
})
