import { appendFile, mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { NodeListener } from '../../../../../src/monitoring/inspection.ts'
import {
  recordSlowQueries,
  SLOW_QUERIES_FILE,
} from '../../../../../src/monitoring/history/recording/slow-query-file.ts'
import type { SlowQueryView } from '../../../../../src/queries/log/views.ts'
import { createRecordingLog } from '../../../../support/log.ts'
import { slowQuery } from '../../../servers/http/fake-node.ts'

let dataDir: string
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'reedbase-slow-queries-'))
})
afterEach(async () => {
  await rm(dataDir, { recursive: true, force: true })
})

/** One run of a node: what it restores, then the queries that it keeps until it stops. */
async function run(ids: readonly number[], bytesMax?: number) {
  const log = createRecordingLog()
  const restored: SlowQueryView[] = []
  let listener: NodeListener = {}
  let close: () => unknown = () => undefined
  await recordSlowQueries({
    inspection: {
      dataDir,
      log,
      observe: (given) => {
        listener = given
        return () => undefined
      },
      onClose: (_what, given) => {
        close = given
      },
      restoreSlowQueries: (queries) => {
        restored.push(...queries)
      },
    },
    ...(bytesMax === undefined ? {} : { bytesMax }),
  })
  for (const id of ids) listener.handleSlowQuery?.(slowQuery(id))
  await close()
  return { restored, lines: log.lines }
}

it('restores the slow queries of earlier runs, also after half a line', async () => {
  expect((await run([1, 2])).restored).toEqual([])
  await appendFile(join(dataDir, SLOW_QUERIES_FILE), '{"id":9,"startedW')
  const second = await run([3])
  expect(second).toEqual({ restored: [slowQuery(1), slowQuery(2)], lines: [] })
  expect((await run([])).restored).toEqual([1, 2, 3].map(slowQuery))
  expect((await stat(join(dataDir, SLOW_QUERIES_FILE))).mode & 0o777).toBe(0o600)
})

it('keeps two files of a bounded size', async () => {
  for (let id = 1; id <= 10; id++) await run([id], 1_000)
  expect(await readdir(dataDir)).toHaveLength(2)
  const { restored } = await run([])
  expect(restored.length).toBeLessThan(6)
  expect(restored.at(-1)).toEqual(slowQuery(10))
})

it('goes on when the file cannot be written, and says so once', async () => {
  await rm(dataDir, { recursive: true })
  const { lines } = await run([1, 2, 3])
  expect(lines).toEqual([`warn could not write ${join(dataDir, SLOW_QUERIES_FILE)}`])
})
