import { beforeEach, expect, it } from 'vitest'
import { listDatabases } from '../../../../../../src/monitoring/dashboard/page/state/database-list.ts'
import { SimulatedMesh } from '../../../../../support/browser/simulated-mesh.ts'

let mesh: SimulatedMesh
beforeEach(() => {
  mesh = new SimulatedMesh({ nodes: 3, isCalm: true })
})

it('lists copies, primary and lag', () => {
  expect(listDatabases(mesh.members, mesh.databases())).toMatchObject([
    { name: 'crm', status: 'Ready', copies: 2, ready: 2, primaries: ['milan-2'], lagMs: 420 },
    { name: 'shop', status: 'Ready', copies: 3, ready: 3, primaries: ['lyon-1'], lagMs: 420 },
  ])
})

it('puts a database that lost its primary first, before the node lists its copies again', () => {
  const before = mesh.databases()
  mesh.change('lyon-1', { state: 'failed' })
  expect(listDatabases(mesh.members, before)).toMatchObject([
    { name: 'shop', status: 'No primary', copies: 3, ready: 2, primaries: [] },
    { name: 'crm', status: 'Ready' },
  ])
})

it('misses no primary of data files, and no copy of a node that left', () => {
  mesh.change('lyon-1', { databases: [{ name: 'files', role: 'replica' }] })
  for (const name of ['milan-2', 'oslo-3']) mesh.change(name, { state: 'left' })
  expect(listDatabases(mesh.members, [])).toMatchObject([
    { name: 'files', status: 'Ready', copies: 1, primaries: [], lagMs: null },
  ])
})
