/** Tests with real processes what operators see when a file is replaced on one node only. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { TableReport } from '../../../src/engines/file-tables.ts'
import type { NodeStatusView } from '../../../src/node/status-view.ts'
import type { DatabaseView } from '../../../src/databases/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let one: NodeProcess
let two: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  ;[one, two] = (await mesh.startAll(['one', 'two'], {
    args: ['--load-interval', '500ms', '--alert', 'copies,for=1s'],
  })) as [NodeProcess, NodeProcess]
})
afterAll(() => mesh.stop())

const replace = async (node: NodeProcess, text: string): Promise<void> => {
  await writeFile(join(mesh.folder, node.name, 'numbers', 'primes.csv'), text)
}
const read = async (...nodes: NodeProcess[]): Promise<void> => {
  for (const node of nodes) {
    const sql = 'SELECT count(*) FROM primes'
    expect(await node.rdb(['db:query', 'numbers', sql, '--route', 'local-only'])).toMatchObject({
      code: 0,
    })
  }
}
const differencesAt = async (node: NodeProcess): Promise<string[]> => {
  const databases = await node.ask<DatabaseView[]>({ method: 'databases' })
  return databases.flatMap(({ differences = [] }) => differences.map(({ summary }) => summary))
}
/** The firing alert about copies. */
const alertAt = async (node: NodeProcess): Promise<NodeStatusView['alerts'][number] | undefined> =>
  (await node.status()).alerts.find(({ rule }) => rule === 'copies')

it('names the table that differs, and the nodes, until the files are equal again', async () => {
  await read(one, two)
  await replace(two, 'n,prime\n1,2\n2,4\n')
  // Nobody has read it yet, and the engine is not asked to.
  await read(two)
  for (const node of [one, two])
    await until(`${node.name} to see the difference`, async () =>
      (await differencesAt(node)).includes('primes has other rows or columns on two than on one'),
    )
  const { stdout } = await one.rdb(['db:databases'])
  expect(stdout).toContain('numbers: primes has other rows or columns on two than on one\n')
  expect(stdout).toContain('next: Run rdb db:tables numbers on each of these nodes')
  const [primes] = await two.json<TableReport[]>(['db:tables', 'numbers'])
  expect(primes?.notices).toMatchObject([{ kind: 'copies-differ' }])
  expect(await until('the alert', () => alertAt(one))).toMatchObject({
    subject: 'numbers',
    severity: 'warning',
    summary: expect.stringContaining('of numbers differ: primes has other rows') as string,
  })

  await replace(one, 'n,prime\n1,2\n2,4\n')
  await read(one)
  await until('the alert to be resolved', async () => (await alertAt(one)) === undefined)
  await until('the log line', async () =>
    (await one.log()).includes('alert resolved: The copies of numbers no longer differ'),
  )
  await until('two to see equal copies', async () => (await differencesAt(two)).length === 0)
})
