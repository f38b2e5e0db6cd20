import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { expect, it, onTestFinished } from 'vitest'
import { runRdb, TestMesh, until } from '../../support/processes/nodes.ts'

it('says so if only a follower has the setting, and follows the writes from there', async () => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const one = await mesh.start('one', { databaseArgs: [] })
  const { tcpMultiaddrs } = await one.ready()
  expect(await one.rdbHere(['db:create', 'shop'])).toMatchObject({ code: 0 })
  const databaseArgs = ['--follow', `shop,archive=${join(mesh.folder, 'archive')}`]
  const two = await mesh.start('two', { databaseArgs, seeds: tcpMultiaddrs })
  await two.ready()
  const untilStatusHas = (text: string) =>
    until(text, async () => (await two.rdbHere(['status'])).stdout.includes(text))
  await untilStatusHas('only the primary archives')
  expect(await two.rdbHere(['db:promote', 'shop'])).toMatchObject({ code: 0 })
  await untilStatusHas('was current')
  expect(await one.rdbHere(['db:promote', 'shop'])).toMatchObject({ code: 0 })
  await until(
    'the archive at the first primary',
    async () => (await one.status()).databases[0]?.replication?.archive?.hasState,
  )
})

it('follows the writes, and gives them back when all nodes are gone', async () => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const [one, two] = await mesh.startAll(['one', 'two'], { databaseArgs: [] })
  const [archive, file] = [join(mesh.folder, 'archive'), join(mesh.folder, 'restored.duckdb')]
  for (const [node, ...args] of [
    [one, 'db:create', 'shop', '--archive', archive],
    [one, 'db:query', 'shop', 'CREATE TABLE t AS SELECT 1 AS n'],
    [two, 'db:follow', 'shop'],
    [two, 'db:promote', 'shop'],
    [two, 'db:query', 'shop', 'INSERT INTO t VALUES (2)'],
  ] as const)
    expect(await node?.rdbHere(args)).toMatchObject({ code: 0 })
  await until('the archive', async () =>
    (await two?.rdbHere(['status']))?.stdout.includes('was current'),
  )
  for (const node of mesh.nodes) {
    node.child.kill('SIGTERM')
    await node.exited
    await rm(node.dataDir, { recursive: true })
  }
  expect(await runRdb(['archive:verify', archive])).toMatchObject({ code: 0 })
  expect(await runRdb(['archive:restore', archive, file])).toMatchObject({ code: 0 })
  expect((await runRdb(['archive:restore', archive, file])).stderr).toContain('never overwritten')
  const database = await DuckDBInstance.create(file)
  onTestFinished(() => database.closeSync())
  expect((await (await database.connect()).runAndReadAll('FROM t')).getRows()).toEqual([[1], [2]])
})
