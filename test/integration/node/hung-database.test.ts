/**
 * A database that never opens, as on a file server that is gone: its write-ahead log is a pipe that
 * nobody writes. With real processes.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type NodeProcess, TestMesh } from '../../support/processes/nodes.ts'
import { prepareFile } from '../engines/duckdb/fixtures.ts'

let mesh: TestMesh
let node: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  const path = join(mesh.folder, 'hung.duckdb')
  await prepareFile(path, ['CREATE TABLE t (id INTEGER)'])
  execFileSync('mkfifo', [`${path}.wal`])
  node = await mesh.start('local1')
  await node.ready()
  expect(await node.rdb(['db:register', 'hung', path])).toMatchObject({ code: 0 })
})
afterAll(() => mesh.stop())

it('fails its own queries only, at their timeout, and does not hold up a shutdown', async () => {
  const hung = Array.from({ length: 4 }, () =>
    node.rdb(['db:query', 'hung', 'FROM t', '--timeout', '3s']),
  )
  const other = await node.rdb(['db:query', 'numbers', 'SELECT 1 AS one', '--format', 'csv'])
  expect(other).toMatchObject({ code: 0, stdout: 'one\n1\n' })
  for (const { code, stderr } of await Promise.all(hung)) {
    expect(stderr).toContain('ERR_QUERY_TIMEOUT')
    expect(code).toBe(4)
  }
  node.child.kill('SIGTERM')
  expect(await node.exited).toEqual({ code: 0, signal: null })
})
