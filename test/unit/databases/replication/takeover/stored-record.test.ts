import { expect, it } from 'vitest'
import { NO_POLICY } from '../../../../../src/databases/replication/takeover/core/record.ts'
import { StoredRecord } from '../../../../../src/databases/replication/takeover/stored-record.ts'
import { done, fake, hangs, NEVER } from '../../../../support/drivers.ts'
import { A, recordOf } from './core/fixtures.ts'
import { FakeMesh } from './fake-mesh.ts'

function setUp() {
  const mesh = new FakeMesh(A)
  const stored = new StoredRecord('shop', '1', fake(mesh))
  return { mesh, stored, read: (signal = NEVER) => stored.ask({ kind: 'read' }, signal) }
}

it('does not take the record of a longer identity for its own', async () => {
  const { mesh, read } = setUp()
  mesh.put(recordOf(), '12')
  expect(await read()).toEqual({ kind: 'found', record: null, version: 0 })
})

it('reports a change from an old version as a conflict, which is no failure', async () => {
  const { stored } = setUp()
  const change = { kind: 'change', record: recordOf(), ifVersion: 0 } as const
  expect(await stored.ask(change, NEVER)).toEqual({ kind: 'found', record: recordOf(), version: 1 })
  expect([await stored.ask(change, NEVER), stored.failure]).toEqual([{ kind: 'conflict' }, null])
})

it('gives up after 3 s, and keeps the reason until the next answer', async () => {
  const { mesh, stored, read } = setUp()
  mesh.reach = hangs
  expect(await mesh.clock.timed(read())).toEqual({ ms: 3_000, value: { kind: 'unanswered' } })
  expect(stored.failure?.code).toBe('ERR_NO_COORDINATION')
  mesh.reach = done
  await read()
  expect(stored.failure).toBeNull()
})

it('ends quietly at an abort, and throws an unexpected error', async () => {
  const { mesh, read } = setUp()
  expect(await read(AbortSignal.abort())).toEqual({ kind: 'unanswered' })
  mesh.reach = () => Promise.reject(new TypeError('a bug'))
  await expect(read()).rejects.toThrow('a bug')
})

it('lists the other databases of its name whose settings are in force', async () => {
  const { mesh, stored } = setUp()
  mesh.put(recordOf())
  mesh.put(recordOf(), '2')
  mesh.put(recordOf({ policy: NO_POLICY }), '3')
  expect(await stored.namesakes(NEVER)).toEqual([{ identity: '2', record: recordOf(), version: 2 }])
  mesh.put(fake({}), '4')
  await expect(stored.namesakes(NEVER)).rejects.toMatchObject({
    code: 'ERR_PROTOCOL',
    nextStep: 'Upgrade this node.',
  })
})
