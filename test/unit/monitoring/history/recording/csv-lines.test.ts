import { stringify } from 'csv-stringify/sync'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { csvLines } from '../../../../../src/monitoring/history/recording/csv-lines.ts'

it('writes the same text as csv-stringify', () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'é', ' ', ',', '"', '\n', '\r', '\\') })
  const row = fc.array(fc.oneof(text, fc.double(), fc.constant(null)), { minLength: 2 })
  fc.assert(
    fc.property(fc.array(row), (rows) => {
      expect(csvLines(rows)).toBe(stringify(rows))
    }),
    { seed: 1 },
  )
})
