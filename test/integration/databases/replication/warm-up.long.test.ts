import { existsSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { ask, CopyMesh } from '../../../support/copies.ts'
import { until } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const READ = '/*+ rdb: local-only */ SELECT n FROM t'

it('starts the engine of a follower once its primary is busy with reads', async () => {
  const mesh = await CopyMesh.create()
  onTestFinished(() => mesh.remove())
  const drill = (cpuPercent: number) =>
    callControlOnce(
      { dataDir: mesh.at('a') },
      { method: 'drill-start', cpuPercent, memoryPercent: 1, forMs: 600_000 },
    )
  const hasEngine = (name: string) => existsSync(mesh.at(name, 'e1.sock'))
  await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS SELECT 1 AS n'])
  const source = await mesh.start('a', {
    databases: { sales: { path: mesh.at('sales.duckdb'), role: 'primary' } },
    loadInterval: '1s',
  })
  await drill(10)
  const follower = await mesh.start('b', { databases: { sales: { follow: true } } })
  await until('the first copy', () => follower.status().databases[0]?.ready === true)
  for (let reads = 0; reads < 20; reads++) await ask(source, 'sales', READ)
  expect([hasEngine('a'), hasEngine('b')]).toEqual([true, false])

  await drill(25)
  await until('the engine of the follower', () => hasEngine('b'))
})
