import { describe, expect, it } from 'vitest'
import {
  boundWarnings,
  describeWarning,
  type QueryWarning,
} from '../../../../src/query-protocol/core/warnings.ts'
import { decodeFrame, encodeResponse } from '../../../../src/query-protocol/wire/messages.ts'
import { decodeWarnings } from '../../../../src/query-protocol/wire/warnings.ts'
import { warningHeaders } from '../../../../src/servers/http/responses/warning-headers.ts'

const warning = (fields: Partial<QueryWarning> = {}): QueryWarning => ({
  table: 't',
  kind: 'line-too-long',
  message: 'A line is left out.',
  nextStep: null,
  file: null,
  line: null,
  column: null,
  ...fields,
})
const many = (length: number, fields: (index: number) => Partial<QueryWarning>): QueryWarning[] =>
  Array.from({ length }, (_, index) => warning(fields(index)))
const total = (warnings: readonly QueryWarning[]): number =>
  warnings.reduce((sum, { count = 1 }) => sum + count, 0)
const huge = '語\r\n'.repeat(5_000)
const worst = boundWarnings(
  many(5_000, (index) => ({
    table: `${index % 1_000}${huge}`.slice(0, 300),
    message: huge,
    nextStep: huge,
    file: huge,
    column: huge,
    line: 2 ** 40,
  })),
)

describe('warnings of a result', () => {
  it('give each table and each kind a place, and count the rest', () => {
    const bounded = boundWarnings([
      ...many(500, (index) => ({ line: index + 1 })),
      warning({ kind: 'ambiguous-dates' }),
      warning({ table: 'u' }),
    ])
    expect(bounded).toHaveLength(21)
    expect(bounded.slice(-3)).toMatchObject([
      { table: 't', kind: 'ambiguous-dates' },
      { table: 'u', kind: 'line-too-long' },
      { table: 't', kind: 'more-warnings', count: 482 },
    ])
  })

  it('name more tables than they describe', () => {
    const bounded = boundWarnings(many(150, (index) => ({ table: `t${index}` })))
    expect(new Set(bounded.map(({ table }) => table)).size).toBe(150)
  })

  it('fit a frame at their worst, and come back from it unchanged', () => {
    const head = { format: 'raw', header: new Uint8Array(0), route: null, warnings: worst } as const
    const frame = encodeResponse(1, head, [], null)
    expect(frame.length).toBeLessThan(400_000)
    expect(decodeWarnings(decodeFrame(frame)?.response?.warnings ?? { items: [] })).toEqual(worst)
    expect(total(worst)).toBe(5_000)
  })

  it.each([
    ['one', [warning({ file: 'ä\r\nSet-Cookie: a\u007f.csv' })]],
    ['many', boundWarnings(many(90, (index) => ({ table: `t${index}` })))],
    ['the worst', worst],
  ])('fit an HTTP header: %s', (_, warnings) => {
    const text = warningHeaders(warnings)['x-reedbase-warnings'] ?? ''
    expect(text).toMatch(/^[\x20-\x7e]{1,3000}$/)
    expect(total(JSON.parse(text) as QueryWarning[])).toBe(total(warnings))
  })

  it('are described without control characters', () => {
    expect(describeWarning(warning({ file: '\u001b[2J\n.csv', nextStep: 'a\0b' }))).toEqual({
      message: 't: \\u001b[2J\\u000a.csv: A line is left out.',
      nextStep: 'a\\u0000b',
    })
  })
})
