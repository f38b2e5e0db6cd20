import { describe, expect, it } from 'vitest'
import { displayWidth } from '../../../../src/cli/output/display-width.ts'
import { writeTable } from '../../../../src/cli/query/table-writer.ts'
import type { ResultColumn, ResultValue } from '../../../../src/query-protocol/results/types.ts'
import { FakeProcess, fakeResult } from '../fake-context.ts'

const id = { name: 'id', type: 'BIGINT' }
const name = { name: 'name', type: 'VARCHAR' }
const many = (from: number, to: number): ResultValue[][] =>
  Array.from({ length: to - from }, (_, index) => [BigInt(from + index), `abc${from + index}`])

async function draw(
  columns: readonly ResultColumn[],
  batches: ReadonlyArray<ReadonlyArray<readonly ResultValue[]>>,
  terminalColumns: number | null = 80,
): Promise<{ readonly lines: string[]; readonly cutValues: number }> {
  const { stdout } = new FakeProcess({
    terminal: terminalColumns !== null,
    columns: terminalColumns ?? 80,
  })
  const cutValues = await writeTable(fakeResult({ columns, batches }), stdout)
  return { lines: stdout.text().trimEnd().split('\n'), cutValues }
}

describe('a table of many rows', () => {
  it.each([80, null])(
    'widens its columns when later rows need it (terminal: %s)',
    async (width) => {
      const { lines, cutValues } = await draw(
        [id, name],
        [many(0, 1_000), many(1_000, 1_200)],
        width,
      )
      expect(lines.slice(1_001, 1_006)).toEqual([
        '│ 998 │ abc998 │',
        '│ 999 │ abc999 │',
        '├─────┴┬───────┴─┐',
        '│ 1000 │ abc1000 │',
        '│ 1001 │ abc1001 │',
      ])
      expect(lines.slice(-2)).toEqual(['│ 1199 │ abc1199 │', '└──────┴─────────┘'])
      expect(cutValues).toBe(0)
    },
  )

  it('is measured as a whole when its rows arrive together', async () => {
    const { lines } = await draw([id, name], [many(0, 1_200)])
    expect(new Set(lines.map(displayWidth))).toEqual(new Set([18]))
  })

  it('shows the first rows when the next ones take long', async () => {
    const { stdout } = new FakeProcess({ terminal: true })
    const more = Promise.withResolvers<void>()
    const result = fakeResult({ columns: [id] })
    const writing = writeTable(
      {
        ...result,
        async *[Symbol.asyncIterator]() {
          yield { rowCount: 1, value: () => 1n }
          await more.promise
          yield { rowCount: 1, value: () => 20_000n }
        },
      },
      stdout,
    )
    while (!stdout.text().includes('│  1 │'))
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
    more.resolve()
    await writing
    expect(stdout.text()).toBe('┌────┐\n│ id │\n├────┤\n│  1 │\n├────┴──┐\n│ 20000 │\n└───────┘\n')
  })
})

describe('a table that is wider than the terminal', () => {
  const huge = '170141183460469231731687303715884105727'
  const columns = [{ name: 'sum', type: 'HUGEINT' }, name, { name: 'city', type: 'VARCHAR' }]
  const row = [huge, '日本語'.repeat(20), 'Springfield 👩‍👩‍👧 ❤️']

  it.each([200, 80, 70])('cuts texts, and never numbers, at %d columns', async (width) => {
    const { lines, cutValues } = await draw(columns, [[row]], width)
    expect(lines[3]).toContain(`│ ${huge} │`)
    expect(new Set(lines.map(displayWidth)).size).toBe(1)
    expect(displayWidth(lines[0] ?? '')).toBeLessThanOrEqual(width)
    expect(cutValues).toBe(width === 200 ? 0 : 2)
  })

  it.each([64, 45, 20])('becomes records at %d columns', async (width) => {
    const { lines } = await draw(columns, [[row], [row]], width)
    expect(lines.length).toBe(8)
    expect(lines[0]).toMatch(/^─ 1 ─+$/)
    expect(lines[1]).toBe(`sum  │ ${huge}`)
    for (const line of lines.filter((one) => !one.includes(huge)))
      expect(displayWidth(line), line).toBeLessThanOrEqual(width)
  })

  it('ends as records when a later number leaves no room', async () => {
    const { lines } = await draw([id, name], [many(0, 1_000), [[10n ** 18n, 'late']]], 30)
    expect(lines.slice(-4)).toEqual([
      '└─────┴────────┘',
      `─ 1,001 ${'─'.repeat(22)}`,
      `id   │ ${10n ** 18n}`,
      'name │ late',
    ])
  })

  it('names its columns even without rows', async () => {
    const wide = Array.from({ length: 9 }, (_, index) => ({ name: `c${index}`, type: 'INTEGER' }))
    expect((await draw(wide, [], 20)).lines).toEqual(wide.map((column) => column.name))
  })
})

describe('a query plan', () => {
  it.each([
    [
      'DuckDB',
      ['explain_key', 'explain_value'],
      [['physical_plan', '┌───┐\n│ A\u001b │\n└───┘\n']],
    ],
    ['PostgreSQL', ['QUERY PLAN'], [['┌───┐'], ['│ A\u001b │'], ['└───┘']]],
  ])('of %s keeps its lines', async (_engine, names, rows) => {
    const { lines } = await draw(
      names.map((title) => ({ name: title, type: 'VARCHAR' })),
      [rows],
      4,
    )
    expect(lines).toEqual(['┌───┐', '│ A\\u001b │', '└───┘'])
  })
})
