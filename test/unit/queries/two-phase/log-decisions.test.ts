import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { DECISIONS_PREFIX } from '../../../../src/coordination/coordination.ts'
import type { ValueChange } from '../../../../src/coordination/core/types.ts'
import { LogDecisions } from '../../../../src/queries/two-phase/log-decisions.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

const { signal } = new AbortController()
const CHANGED = { code: 'ERR_NO_COORDINATION', nextStep: 'Try again.' }

/** `before` runs once, before the next change. */
function setUp() {
  const store = new MemoryCoordination(new VirtualClock()).join('peer')
  const mesh = { group: () => 'one', before: (): unknown => null, changes: 0, ids: 0 }
  const change = async (asked: ValueChange): Promise<number> => {
    const { before } = mesh
    mesh.before = () => null
    await before()
    mesh.changes++
    return await store.change(asked, signal)
  }
  const newId = (): string => String(++mesh.ids)
  const log = new LogDecisions({
    agreement: { ...store, change },
    group: () => mesh.group(),
    newId,
    signal,
  })
  const stored = async () => (await log.read()).registers
  return { store, mesh, log, stored }
}

it('gives the log one identity, which depends on its group and its founding', async () => {
  const [{ log, mesh, store, stored }, other] = [setUp(), setUp()]
  await store.change({ key: `${DECISIONS_PREFIX}a.0`, value: 'x', ifVersion: 0 }, signal)
  expect(await log.read()).toMatchObject({ identity: null, floor: 0 })
  const [one, two] = [await log.create('b'), await log.create('b')]
  expect([two.identity, mesh.changes, (await stored()).map(({ value }) => value)]).toEqual([
    one.identity,
    3,
    ['x', '', ''],
  ])
  other.mesh.ids = 10
  mesh.group = () => 'two'
  expect(
    new Set([one, await log.read(), await other.log.create('b')].map(({ identity }) => identity))
      .size,
  ).toBe(3)
})

it('aborts an undecided transaction, unless its commit comes first', async () => {
  const { log, mesh } = setUp()
  const [lost, won] = [await log.create('a'), await log.create('a')]
  const aborted = await log.settle(lost)
  expect(aborted).toEqual({ verdict: 'abort', version: won.version + 1 })
  const { changes } = mesh
  expect([await log.settle(lost), mesh.changes, await log.write(lost, 'commit')]).toEqual([
    aborted,
    changes,
    null,
  ])
  mesh.before = () => log.write(won, `commit ${won.version}`)
  expect(await log.settle(won)).toMatchObject({ verdict: 'commit' })
})

it('raises the floor before it deletes a register, so that its transaction has passed', async () => {
  const { log, mesh, stored } = setUp()
  await log.remove({ key: 'a.0', version: 1, value: '' })
  const [first, second] = [await log.create('a'), await log.create('a')]
  mesh.before = () => log.remove({ ...first, value: '' })
  await log.remove({ ...second, value: '' })
  expect(await stored()).toMatchObject([{ key: second.key }])
  const { changes } = mesh
  await log.remove({ ...second, value: '' })
  expect([await stored(), mesh.changes - changes, await log.settle(second)]).toEqual([
    [],
    1,
    { verdict: 'passed', version: 0 },
  ])
})

it('fails when the group changes during a request, or does not answer', async () => {
  const { log, mesh } = setUp()
  const conflict = () => Promise.reject(new MeshError('ERR_VALUE_CHANGED', 'changed'))
  mesh.before = conflict
  await expect(log.create('a')).rejects.toMatchObject(CHANGED)
  const register = await log.create('a')
  mesh.before = conflict
  await expect(log.settle(register)).rejects.toMatchObject(CHANGED)
  mesh.before = () => Promise.reject(new MeshError('ERR_OVERLOADED', 'full'))
  await expect(log.write(register, 'commit')).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
  mesh.group = () => String(++mesh.ids)
  await expect(log.read()).rejects.toMatchObject(CHANGED)
})
