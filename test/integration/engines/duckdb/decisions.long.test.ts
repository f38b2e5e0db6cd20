/** The registers of transactions across databases, against DuckDB's own rules for conflicts. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { openDuckDb } from '../../../../src/engines/duckdb/open-duckdb.ts'
import type { EngineTransaction, QueryEngine } from '../../../../src/engines/engine.ts'
import { DuckDbDecisions } from '../../../../src/queries/two-phase/duckdb-decisions.ts'
import { silentLog } from '../../../support/log.ts'
import { prepareFile } from './fixtures.ts'

it('lets the first writer win, also after its marker is deleted', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'decisions-'))
  const path = join(folder, 'stock.duckdb')
  await prepareFile(path, ['CREATE TABLE t (n INTEGER)'])
  const limits = { threads: 1, memoryLimitBytes: 128 << 20, concurrentQueriesMax: 2 }
  const engine: QueryEngine = await openDuckDb({
    database: 'stock',
    path,
    role: 'primary',
    tempDir: folder,
    log: silentLog,
    ...limits,
  })
  onTestFinished(async () => {
    await engine.close()
    await rm(folder, { recursive: true })
  })
  const { signal } = new AbortController()
  let ids = 0
  const decisions = new DuckDbDecisions({
    engine,
    clock: systemClock,
    signal,
    newId: () => String(++ids),
  })
  const begin = async (): Promise<EngineTransaction> =>
    (await engine.begin?.({ access: 'write', signal })) as EngineTransaction

  const won = await decisions.create('peer')
  const part = await begin()
  await decisions.mark(part, won, `commit ${won.version}`)
  await expect(decisions.settle(won)).rejects.toMatchObject({ code: 'ERR_TRANSACTION_CONFLICT' })
  await part.commit()
  expect(await decisions.settle(won)).toMatchObject({ verdict: 'commit' })

  for (const isSettled of [true, false]) {
    const lost = await decisions.create('peer')
    const late = await begin()
    // The first statement takes the snapshot.
    await late.execute({ sql: 'INSERT INTO t VALUES (1)', parameters: [], signal })
    const { version } = isSettled ? await decisions.settle(lost) : lost
    await decisions.remove({ key: lost.key, version, value: '' })
    expect(await decisions.settle(lost)).toMatchObject({ verdict: 'passed' })
    await expect(decisions.mark(late, lost, 'commit')).rejects.toMatchObject({
      code: 'ERR_TRANSACTION_CONFLICT',
    })
    await late.rollback()
  }
  expect((await decisions.read()).registers).toHaveLength(1)
})
