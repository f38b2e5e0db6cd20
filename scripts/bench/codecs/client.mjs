// The client process of bench codecs. For each message, it does that work and reports its CPU time.
import assert from 'node:assert/strict'
import { connect } from '../../../dist/index.js'
import { decodeArrowBatch } from '../../../dist/query-protocol/results/arrow-batch.js'
import { encodeArrowBatch } from '../../../dist/query-protocol/results/arrow-writer.js'
import {
  decodeFrame,
  encodeRequest,
  encodeResponse,
} from '../../../dist/query-protocol/wire/messages.js'

const POINT_READ = 'SELECT price, name FROM items WHERE id = ?'
const LONG_TEXT = 'A line of a document.\n'.repeat(48_000)
const AT_ONCE = 8
const client = await connect({ dataDir: process.argv[2] })

async function countRows(sql, parameters) {
  let count = 0
  const result = await client.query(sql, { database: 'shop', parameters })
  for await (const { name } of result.rows()) if (name.startsWith('item')) count++
  return count
}

const request = {
  ...{ database: 'shop', sql: POINT_READ, parameters: [7], access: 'read', priority: 'normal' },
  ...{ visited: [], explain: false, lastResort: false, finalPeerId: '', hints: {} },
}
const route = {
  ...{ decision: 'local', executedBy: { peerId: 'p'.repeat(52), name: 'one' }, latencyMs: null },
  ...{ reason: 'one serves shop', strategy: 'nearest', failedAttempts: [], candidates: [] },
  decisionUs: 12,
}
const response = { format: 'columns', header: new Uint8Array(30), route }
const parts = [{ rows: 1, bytes: new Uint8Array(24) }]
const end = { id: 1, rows: 1, engineMs: 0.1, inFlight: 0 }

const BATCH_ROWS = 8000
const layout = { kind: 'float', bits: 64 }
const fields = [...'abcd'].map((name) => ({ name, sqlType: 'DOUBLE', layout, children: [] }))
const columns = fields.map(() => ({
  ...{ length: BATCH_ROWS, nullCount: 0, validity: null, offsets: null, children: [] },
  data: new Uint8Array(8 * BATCH_ROWS),
}))
const batch = encodeArrowBatch(fields, columns)

/** For each row of the bench: how often its work runs in a round, and that work. */
const WORK = {
  frames: [
    5000,
    (count) => {
      for (let done = 0; done < count; done++) {
        assert.equal(decodeFrame(encodeRequest(1, request, 30_000, 65_536)).request.sql, POINT_READ)
        assert.equal(decodeFrame(encodeResponse(1, response, parts, end)).response.end.rows, 1)
      }
    },
  ],
  batch: [
    1000,
    (count) => {
      for (let done = 0; done < count; done++) {
        assert.equal(decodeArrowBatch(fields, batch).rows, BATCH_ROWS)
      }
    },
  ],
  point: [
    800,
    (count) => {
      const lane = async (_, first) => {
        for (let id = first; id < count; id += AT_ONCE)
          assert.equal(await countRows(POINT_READ, [id]), 1)
      }
      return Promise.all(Array.from({ length: AT_ONCE }, lane))
    },
  ],
  text: [
    10,
    async (count) => {
      const sql = 'SELECT name FROM items WHERE id = 1 AND name <> ?'
      for (let done = 0; done < count; done++) assert.equal(await countRows(sql, [LONG_TEXT]), 1)
    },
  ],
  large: [1, async () => assert.equal(await countRows('FROM items', []), 100_000)],
}

process.on('message', async (row) => {
  const [count, work] = WORK[row]
  const before = process.cpuUsage()
  await work(count)
  const { user, system } = process.cpuUsage(before)
  process.send({ cpuMs: (user + system) / 1000, count })
})
process.on('disconnect', () => client.close())
process.send('ready')
