/** Tests how a node and its mesh react to events in DuckDB's engine processes. */
import { readFileSync, readdirSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { hasProc } from '../../support/system.ts'

const SLOW =
  'SELECT count(*) AS c FROM range(1000000) a, range(1000000) b WHERE (a.range + b.range) % 7 = 1'

let mesh: TestMesh
let near: NodeProcess
let far: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  ;[near, far] = (await mesh.startAll(['near', 'far'])) as [NodeProcess, NodeProcess]
})
afterAll(() => mesh.stop())

const statusOf = (pid: number | string): string => {
  try {
    return readFileSync(`/proc/${pid}/status`, 'latin1')
  } catch {
    return ''
  }
}

function enginesOf({ child }: NodeProcess): number[] {
  return readdirSync('/proc')
    .filter((pid) => new RegExp(`^PPid:\\t${child.pid}$`, 'm').test(statusOf(pid)))
    .map(Number)
}

/** The hint keeps the query at a node that finds itself overloaded. */
const query = (node: NodeProcess, sql: string) =>
  node.rdb(['db:query', 'numbers', sql, '--format', 'csv', '--route', 'local-only'])

it.runIf(hasProc)(
  'starts an engine with the first query, and none of DuckDB in the node',
  async () => {
    expect(enginesOf(near)).toEqual([])
    expect(await query(near, 'SELECT 1 AS one')).toMatchObject({ code: 0, stdout: 'one\n1\n' })
    const [engine] = enginesOf(near)
    expect(readFileSync(`/proc/${engine}/maps`, 'latin1')).toContain('duckdb')
    expect(readFileSync(`/proc/${near.child.pid}/maps`, 'latin1')).not.toContain('duckdb')
  },
)

it.runIf(hasProc)('serves on when its engine is killed, and no member notices', async () => {
  const before = (await far.events()).length
  for (let round = 0; round < 3; round++) {
    for (const pid of enginesOf(near)) process.kill(pid, 'SIGKILL')
    expect(await query(near, 'SELECT 1 AS one')).toMatchObject({ code: 0, stdout: 'one\n1\n' })
  }
  expect((await far.events()).slice(before)).toEqual([])
})

it.runIf(hasProc)(
  'takes its engines along when it is killed in the middle of a query',
  async () => {
    const running = query(near, SLOW)
    const [engine] = await until('an engine', () => {
      const engines = enginesOf(near)
      return engines.length > 0 ? engines : null
    })
    const startedMs = performance.now()
    near.child.kill('SIGKILL')
    await until('the engine to end', () => !/^State:\t[^Z]/m.test(statusOf(engine as number)))
    expect(performance.now() - startedMs).toBeLessThan(5_000)
    expect((await running).code).not.toBe(0)
  },
)
