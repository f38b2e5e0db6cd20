import { expect, it, onTestFinished } from 'vitest'
import { silentLog } from '../../../../src/base/log.ts'
import {
  type AdvisoryLocksDeps,
  openAdvisoryLocks,
} from '../../../../src/postgres-emulation/advisory-locks/open-advisory-locks.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { memoryStreamPair } from '../../../support/memory-byte-stream.ts'

it('keeps no stream to the keeper whose connection was replaced while it opened', async () => {
  const isClosed: boolean[] = []
  const open = () => {
    const { a, b } = memoryStreamPair()
    const index = isClosed.push(false) - 1
    b.onClose(() => (isClosed[index] = true))
    const replaced = index === 0 ? AbortSignal.abort() : new AbortController().signal
    return Promise.resolve(Object.assign(a, { replaced }))
  }
  const database = {
    primary: null,
    isPrimaryAt: () => false,
    remoteCopies: () => [{ peerId: 'keeper', role: 'primary', state: 'alive' }],
  }
  const locks = await openAdvisoryLocks({
    log: silentLog,
    clock: new VirtualClock(),
    membership: {
      mesh: { open, handle: () => Promise.resolve() },
      self: { peerId: 'self', name: 'self' },
      nameOf: String,
      listeners: new Set(),
    },
    databases: { get: () => database, listeners: new Set() },
    load: { listeners: new Set() },
  } as unknown as AdvisoryLocksDeps)
  onTestFinished(() => locks.stop())

  const link = await locks.linkFor('shop', new AbortController().signal)
  await settle()
  expect([link.isClosed, isClosed]).toEqual([false, [true, false]])
})
