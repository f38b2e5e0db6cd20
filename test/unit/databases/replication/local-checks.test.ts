import { expect, it } from 'vitest'
import { ReplicatedEngine } from '../../../../src/databases/replication/replicated-engine.ts'
import { LocalChecks } from '../../../../src/databases/replication/watch/local-checks.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { takeUnexpected } from '../../../support/unexpected-errors.ts'

it('gives the error of a check to whoever asked, and reports no bug', async () => {
  const failure = new Error('EIO')
  const replica = {
    get source(): never {
      throw failure
    },
  }
  const engine: unknown = Object.create(ReplicatedEngine.prototype, { replica: { value: replica } })
  const checks = new LocalChecks({
    databases: { get: () => ({ local: { engine } }) as never },
    signal: new AbortController().signal,
    clock: new VirtualClock(),
  })
  await expect(
    checks.check({ type: 'check', database: 'shop', id: '1', withTables: false }),
  ).rejects.toBe(failure)
  await settle()
  expect(takeUnexpected()).toEqual([])
})
