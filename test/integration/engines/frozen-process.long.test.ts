/** An engine process that is stopped, and one that is only busy. */
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { silentLog as log } from '../../../src/base/log.ts'
import { systemClock } from '../../../src/base/time/system-clock.ts'
import { EngineProcess } from '../../../src/engines/processes/engine-process.ts'
import { EngineProcesses } from '../../../src/engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../../src/engines/processes/remote-engine.ts'
import { connect } from '../../../src/index.ts'
import { readToEnd } from '../../../src/query-protocol/results/encoded-result.ts'
import { VirtualClock } from '../../support/clock.ts'
import { collect, run } from '../../support/contracts/query-engine.ts'
import { shopUrlAt, startFollowedShop } from '../../support/processes/followed-shop.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { hasProc } from '../../support/system.ts'

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-frozen-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

async function openFiles(
  rows: number,
): Promise<{ engine: RemoteEngine; processes: EngineProcesses }> {
  const folder = await newFolder()
  const path = join(folder, 'files')
  await mkdir(path)
  const lines = Array.from({ length: rows }, (_, n) => `${n},name ${n},${n}.5\n`)
  await writeFile(join(path, 't.csv'), `n,name,price\n${lines.join('')}`)
  const deps = { nodeSocketPath: join(folder, 'node.sock'), clock: systemClock, log }
  const processes = new EngineProcesses(deps)
  onTestFinished(() => processes.stop())
  const served = { database: 'd', path, role: 'replica' } as const
  const limits = { memoryLimitBytes: 2 ** 29, threads: 4, tempDir: null, concurrentQueriesMax: 32 }
  const spec = { ...served, isReadOnly: true, bytes: 1, options: () => ({ ...served, ...limits }) }
  return { engine: new RemoteEngine(spec, { processes, clock: systemClock }), processes }
}

async function rowsOf(result: { rows(): AsyncIterable<unknown> }): Promise<unknown[]> {
  const rows: unknown[] = []
  for await (const row of result.rows()) rows.push(row)
  return rows
}

describe.skipIf(!hasProc)('an engine process', () => {
  it('is not frozen while it starts, reads a file, computes, or sends a result', async () => {
    const { engine } = await openFiles(500_000)
    const stalls = new Set<unknown>()
    const sampling = setInterval(() => stalls.add(engine.stall()), 10)
    onTestFinished(() => clearInterval(sampling))
    await run(engine, 'SELECT count(*) FROM t').then(collect)
    const unread = await run(engine, 'SELECT * FROM t, range(4)')
    // These take every thread of the process, so that none may be left for a ping.
    const signal = AbortSignal.timeout(2_000)
    const endless = { sql: 'SELECT sum(hash(a.n + b.n)) FROM t a, t b', parameters: [], signal }
    await Promise.allSettled(Array.from({ length: 24 }, () => engine.execute(endless)))
    await readToEnd(unread.batches)
    // The node itself is held up.
    const answer = run(engine, 'SELECT max(name) FROM t').then(collect)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000)
    await answer
    expect([...stalls]).toEqual([null])
  })

  it('is frozen until it runs again, also after its reads have left', async () => {
    const { engine, processes } = await openFiles(3)
    await run(engine, 'SELECT * FROM t').then(collect)
    const [pid] = processes.pids as [number]
    process.kill(pid, 'SIGSTOP')
    const leaving = { sql: 'SELECT * FROM t', parameters: [], signal: AbortSignal.timeout(20) }
    await expect(engine.execute(leaving)).rejects.toThrow(/cancel|timeout|deadline/i)
    await until('the stall', () => engine.stall() === 'frozen')
    const staying = engine.classify('SELECT n FROM t', undefined, () => false)
    await expect(engine.classify('SELECT name FROM t', undefined, () => true)).rejects.toThrow(
      'does not respond',
    )
    expect(await processes.classifier.classify('SELECT 1')).toBe('read')
    process.kill(pid, 'SIGCONT')
    expect(await staying).toBe('read')
    expect(engine.stall()).toBeNull()
  })

  it('is replaced although no read waits for it any more', async () => {
    const clock = new VirtualClock()
    const socketPath = join(await newFolder(), 'engine.sock')
    const engine = new EngineProcess({ socketPath, onReopened: () => undefined, clock, log })
    onTestFinished(() => engine.stop())
    await engine.started
    process.kill(engine.pid as number, 'SIGSTOP')
    engine.enter()()
    clock.advance(16_000)
    expect(engine.isEnded).toBe(false)
    clock.advance(500)
    expect(await engine.ended).toBe('did not answer for 15 s')
  })

  it('holds up no read of a new statement that another copy can answer', async () => {
    const mesh = await TestMesh.create()
    onTestFinished(() => mesh.stop())
    const { primary, follower } = await startFollowedShop(mesh)
    for (const sql of ['CREATE TABLE t AS SELECT 7 AS n', 'CREATE SEQUENCE ids'])
      expect((await follower.rdbHere(['db:query', 'shop', sql])).code).toBe(0)
    for (const node of [primary, follower]) await node.drill(5, 5)
    const remote = '/*+ rdb: prefer-remote */'
    for (const node of [primary, follower]) {
      const client = await connect({ dataDir: node.dataDir })
      const session = new pg.Client(await shopUrlAt(node))
      await session.connect()
      onTestFinished(() => client.close())
      await until('the other copy to answer', async () => {
        const result = await client.query(`${remote} FROM t`, { database: 'shop' })
        await rowsOf(result)
        return result.route?.executedBy.name !== node.name
      })
      const { pid } = await node.ready()
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1')
      const engines = children
        .trim()
        .split(' ')
        .map(Number)
        .filter((child) => child > 0)
      for (const engine of engines) process.kill(engine, 'SIGSTOP')
      try {
        const startedMs = performance.now()
        const result = await client.query(`${remote} SELECT n FROM t AS at_${node.name}`, {
          database: 'shop',
        })
        expect(await rowsOf(result)).toEqual([{ n: 7 }])
        expect(result.route?.executedBy.name).not.toBe(node.name)
        const { rows } = await session.query(
          `${remote} SELECT n + $1 AS sum FROM t AS at_${node.name}`,
          [1],
        )
        expect(rows).toEqual([{ sum: 8 }])
        if (node === follower) {
          const next = await client.query(`${remote} SELECT nextval('ids')::INTEGER AS id`, {
            database: 'shop',
          })
          expect(await rowsOf(next)).toEqual([{ id: 1 }])
        }
        // The process would be replaced after 16 s.
        expect(performance.now() - startedMs).toBeLessThan(10_000)
      } finally {
        await session.end()
        for (const engine of engines)
          if (existsSync(`/proc/${engine}`)) process.kill(engine, 'SIGCONT')
      }
    }
  })
})
