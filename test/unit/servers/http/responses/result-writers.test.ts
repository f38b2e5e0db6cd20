import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { boundResult } from '../../../../../src/servers/http/responses/bounded-result.ts'
import {
  inSlices,
  PIECE_BYTES,
  RESULT_FORMATS,
  SLICE_MS,
} from '../../../../../src/servers/http/responses/result-writers.ts'
import {
  encodeColumnsBatch,
  encodeColumnsHeader,
} from '../../../../../src/query-protocol/results/columns-format.ts'
import { field, fixed, texts } from '../../../query-protocol/results/sample-columns.ts'
import { fakeApp, fakeNode, posted, respond, responseOf } from '../fake-node.ts'

async function* ready(
  count: number,
  part: string | Uint8Array,
): AsyncGenerator<string | Uint8Array, void, void> {
  for (let i = 0; i < count; i++) yield await Promise.resolve(part)
}

describe('the decimals of a result', () => {
  const price = field('price', 'DECIMAL(18,3)', { kind: 'decimal', precision: 18, scale: 3 })
  const total = field('total', 'HUGEINT', { kind: 'utf8' })
  const body = async (fields: object): Promise<string> => {
    const node = fakeNode()
    node.answer = () =>
      Promise.resolve(
        respond({
          format: 'columns',
          header: encodeColumnsHeader([price, total]),
          batches: (async function* () {
            const columns = [fixed(BigInt64Array.of(12_340n, 0n), [true]), texts(['180'])]
            const bytes = encodeColumnsBatch([price, total], columns, 1)
            yield await Promise.resolve({ bytes, rows: 1 })
          })(),
        }),
      )
    const { app, close } = await fakeApp(node)
    try {
      const query = { database: 'users', sql: 'SELECT 1', ...fields }
      return (await app.inject(posted('/api/v1/query', query))).body
    } finally {
      await close()
    }
  }

  it('are strings by default and numbers on request, while sums are always numbers', async () => {
    expect(await body({})).toContain('"rows":[\n["12.340",180]]')
    expect(await body({ decimals: 'text' })).toContain('"rows":[\n["12.340",180]]')
    expect(await body({ decimals: 'number' })).toContain('"rows":[\n[12.340,180]]')
    expect(JSON.parse(await body({ decimals: 'float' }))).toMatchObject({
      code: 'ERR_REQUEST_INVALID',
    })
  })
})

describe('a result whose rows are all ready', () => {
  it('lets other work run every 10 ms', async () => {
    let nowMs = 0
    let turns = 0
    let isOver = false
    const others = (async () => {
      while (!isOver) {
        await nextTurn()
        turns++
      }
    })()
    for await (const piece of inSlices(ready(100, 'x'), () => nowMs)) nowMs += piece.length
    isOver = true
    await others
    expect(turns).toBeGreaterThanOrEqual(Math.floor(99 / SLICE_MS))
  })

  it.each(['ü'.repeat(PIECE_BYTES), new Uint8Array(3 * PIECE_BYTES + 1).fill(7)])(
    'is split into small writes',
    async (part) => {
      const pieces: Uint8Array[] = []
      for await (const piece of inSlices(ready(2, part), () => 0)) pieces.push(piece)
      expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThanOrEqual(PIECE_BYTES)
      expect(
        Buffer.concat(pieces).equals(Buffer.concat([Buffer.from(part), Buffer.from(part)])),
      ).toBe(true)
    },
  )

  it.each(['application/json', 'application/x-ndjson', 'text/csv'] as const)(
    'is written as %s in chunks smaller than a batch',
    async (type) => {
      const result = await boundResult(
        responseOf(
          [{ name: 'text', type: 'text' }],
          Array.from({ length: 100 }, () => ['x'.repeat(10_000)]),
        ),
        1_000,
      )
      const lengths: number[] = []
      for await (const part of RESULT_FORMATS[type].write(result, () => 0, {
        escapeFormulas: false,
      }))
        lengths.push(part.length)
      expect(Math.max(...lengths)).toBeLessThan(100_000)
      expect(lengths.reduce((sum, length) => sum + length, 0)).toBeGreaterThan(1_000_000)
    },
  )
})

describe('the first rows of a result', () => {
  const read = async (
    rows: ReadonlyArray<readonly [string]>,
    { firstRows, accept = 'application/json' }: { firstRows: number; accept?: string },
  ) => {
    let delivered = 0
    const source = (async function* () {
      for (const row of rows) {
        delivered++
        yield await Promise.resolve(row)
      }
    })()
    const node = fakeNode()
    node.answer = () => Promise.resolve(responseOf([{ name: 'text', type: 'text' }], source))
    const { app, close } = await fakeApp(node)
    try {
      const query = { database: 'users', sql: 'SELECT 1', firstRows }
      const response = await app.inject(posted('/api/v1/query', query, { accept }))
      return { response, delivered, requests: node.requests.length }
    } finally {
      await close()
    }
  }

  it('end the query, and say that there is more', async () => {
    const rows = Array.from({ length: 100_000 }, (_, index) => [`${index}`] as const)
    const { response, delivered } = await read(rows, { firstRows: 3 })
    expect(response.json()).toMatchObject({
      rows: [['0'], ['1'], ['2']],
      stats: { rows: 3, engineMs: null, hasMore: true },
    })
    expect(delivered).toBeLessThan(rows.length)
    const whole = await read([['a'], ['b'], ['c']], { firstRows: 3 })
    expect(whole.response.json<{ stats: object }>().stats).not.toHaveProperty('hasMore')
  })

  it('end early when the rows are large', async () => {
    const rows = Array.from({ length: 20 }, () => ['x'.repeat(1 << 20)] as const)
    const { response } = await read(rows, { firstRows: 20 })
    expect(response.json()).toMatchObject({ stats: { rows: 4, hasMore: true } })
  })

  it('are refused in the Arrow format before the query runs', async () => {
    const accept = 'application/vnd.apache.arrow.stream'
    const { response, requests } = await read([['a']], { firstRows: 1, accept })
    expect([response.statusCode, requests]).toEqual([400, 0])
  })
})
