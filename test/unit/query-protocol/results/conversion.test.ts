import { expect, it } from 'vitest'
import { conversionOf } from '../../../../src/query-protocol/results/conversion.ts'
import { createResultDecoder } from '../../../../src/query-protocol/results/decoder.ts'
import { createRowsResult } from '../../../../src/query-protocol/results/rows-result.ts'
import { collect } from '../../../support/collect.ts'

const [ARROW, COLUMNS, POSTGRES] = [1, 2, 8]
const resultOf = () => createRowsResult([{ name: 'word', type: 'text' }], [['é'], [null]])

it('converts to either format, and keeps the values', async () => {
  const result = resultOf()
  const arrow = conversionOf(result, ARROW | POSTGRES)!
  const columns = conversionOf(arrow, COLUMNS)!
  const batch = arrow.convert((await collect(result.batches))[0]!)
  for (const [{ format, header }, { bytes }] of [
    [arrow, batch],
    [columns, columns.convert(batch)],
  ] as const) {
    const read = createResultDecoder(format, header).decode(bytes)
    expect([read.value(0, 0), read.value(1, 0)]).toEqual(['é', null])
  }
  expect([arrow.format, columns.format]).toEqual(['arrow', 'columns'])
})

it('leaves a result alone if the caller names neither', () => {
  expect(conversionOf(resultOf(), POSTGRES)).toBeNull()
})
