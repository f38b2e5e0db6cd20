/** Finished days of the history, packed by a real engine and read like the files before. */
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { until } from '../../support/processes/nodes.ts'

const day = (age: number): string =>
  new Date(Date.now() - age * 86_400_000).toISOString().slice(0, 10)

it('packs finished days, whose rows stay as they were', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-history-packing-'))
  const history = join(folder, 'history')
  const at = `${day(2)}T10:00:00.000Z`
  await mkdir(history)
  await writeFile(
    join(history, `p2p-1m-${day(2)}.csv`),
    `metric,labels,timestamp,count,min,mean,max,p50,p99
b_total,{},${at},1,12345678901,12345678901,12345678901,12345678901,12345678901
a_seconds,"{""peer"":""x, y""}",${at},2,0,0.123456789,0.2,0,0.2
c,{},${at},1,NaN,NaN,NaN,NaN,NaN
`,
  )
  await writeFile(
    join(history, `load-${day(2)}.csv`),
    `cpu_percent,memory_percent,timestamp\n12.35,,${at}\n`,
  )
  await writeFile(
    join(history, `latency-1m-${day(2)}.csv`),
    `peer_id,timestamp,count,lost,min_ms,mean_ms,max_ms,p50_ms,p99_ms\nx,${at},0,1,,,,,\n`,
  )
  const node = await createNode({ name: 'a', dataDir: folder, listen: '127.0.0.1:0' })
  try {
    const read = async (sql: string): Promise<unknown[]> =>
      await collect((await node.query(sql, { database: 'reedbase' })).rows())
    await until('the days are packed', async () =>
      (await readdir(history))
        .filter((name) => name.includes(day(2)))
        .every((name) => name.endsWith('.parquet')),
    )
    expect(
      await read(
        `SELECT metric, labels->>'$.peer' AS peer, value, min_value, p99_value, count, day::VARCHAR AS day
         FROM metrics WHERE resolution = '1m' AND day = DATE '${day(2)}' ORDER BY metric`,
      ),
    ).toEqual(
      [
        {
          metric: 'a_seconds',
          peer: 'x, y',
          value: 0.12346,
          min_value: 0,
          p99_value: 0.2,
          count: 2n,
        },
        {
          metric: 'b_total',
          peer: null,
          value: 12345678901,
          min_value: 12345678901,
          p99_value: 12345678901,
          count: 1n,
        },
        { metric: 'c', peer: null, value: NaN, min_value: NaN, p99_value: NaN, count: 1n },
      ].map((row) => ({ ...row, day: day(2) })),
    )
    expect(
      await read(`SELECT cpu_percent, memory_percent FROM load WHERE day = DATE '${day(2)}'`),
    ).toEqual([{ cpu_percent: 12.35, memory_percent: null }])
    expect(
      await read(`SELECT peer_id, lost, mean_ms FROM latency WHERE day = DATE '${day(2)}'`),
    ).toEqual([{ peer_id: 'x', lost: 1n, mean_ms: null }])
  } finally {
    await node.stop('the test is over')
    await rm(folder, { recursive: true, force: true })
  }
})
