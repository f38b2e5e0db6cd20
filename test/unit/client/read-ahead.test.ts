import { Readable } from 'node:stream'
import { expect, it } from 'vitest'
import { readAhead } from '../../../src/client/read-ahead.ts'
import { respond } from '../../support/query-plane.ts'

it('fetches all of a small result, in order, although its reader has begun', async () => {
  async function* three() {
    for (const rows of [1, 2, 3]) yield await Promise.resolve({ bytes: new Uint8Array(8), rows })
  }
  const { batches, isWhole } = readAhead({ ...respond([]), batches: three() })
  const first = batches[Symbol.asyncIterator]().next()
  expect(await isWhole).toBe(true)
  expect((await first).value).toMatchObject({ rows: 1 })
  expect(await Readable.from(batches).toArray()).toMatchObject([{ rows: 2 }, { rows: 3 }])
})
