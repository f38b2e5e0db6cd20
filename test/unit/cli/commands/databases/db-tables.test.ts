import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { TableReport } from '../../../../../src/engines/file-tables.ts'
import { FakeProcess, fakeResult, type Outcome } from '../../fake-context.ts'

const orders: TableReport = {
  name: 'orders',
  state: 'ready',
  progress: 1,
  columns: [
    { name: 'id', type: 'BIGINT' },
    { name: 'day', type: 'VARCHAR' },
  ],
  rows: 1_200,
  files: ['orders.csv'],
  encodings: ['windows-1252'],
  notices: [
    {
      kind: 'ambiguous-dates',
      message: 'The dates of day fit two formats, so they stay text.',
      nextStep: 'Set dateFormat of the table.',
      file: 'orders.csv',
      line: null,
      column: 'day',
    },
  ],
  error: null,
  digest: 'abc',
}
const broken: TableReport = {
  ...orders,
  name: 'broken',
  state: 'failed',
  columns: [],
  rows: null,
  files: ['broken.csv'],
  encodings: [],
  notices: [],
  error: { message: 'broken.csv: line 3 has no end\nname,city', nextStep: 'Repair the line.' },
}
const unread: TableReport = { ...orders, state: 'unread', columns: [], rows: null, notices: [] }
const catalogue = (): ReturnType<typeof fakeResult> =>
  fakeResult({
    columns: ['a', 'b', 'c', 'd'].map((name) => ({ name, type: 'VARCHAR' })),
    batches: [
      [
        ['main', 'users', 'Name', 'VARCHAR'],
        ['other', 'users', 'id', 'INTEGER'],
      ],
    ],
  })

async function run(
  reports: ReadonlyArray<readonly TableReport[] | MeshError>,
  ...args: string[]
): Promise<Outcome & { readonly process: FakeProcess }> {
  const answers = [...reports]
  const process = new FakeProcess({
    control: ({ method }) => {
      if (method === 'status') return { listedServers: [] }
      const answer = answers.length > 1 ? answers.shift() : answers[0]
      if (answer instanceof MeshError) throw answer
      return answer
    },
    query: () => Promise.resolve(catalogue()),
  })
  return { ...(await process.run('db:tables', 'shop', ...args)), process }
}

describe('db:tables', () => {
  it('lists the tables with their files, and notices', async () => {
    const { stdout, process } = await run([[broken, orders]])
    expect(stdout).toBe(
      [
        '┌────────┬────────┬────────────┬──────────────┬────────────────────────┐',
        '│ Table  │   Rows │ File       │ Encoding     │ Columns                │',
        '├────────┼────────┼────────────┼──────────────┼────────────────────────┤',
        '│ broken │ failed │ broken.csv │              │                        │',
        '│ orders │  1,200 │ orders.csv │ windows-1252 │ id BIGINT, day VARCHAR │',
        '└────────┴────────┴────────────┴──────────────┴────────────────────────┘',
        'broken: broken.csv: line 3 has no end',
        '  next: Repair the line.',
        'orders: orders.csv: The dates of day fit two formats, so they stay text.',
        '  next: Set dateFormat of the table.\n',
      ].join('\n'),
    )
    expect(process.queries).toEqual([])
  })

  it('shows one table with its columns, and its whole error', async () => {
    const { stdout } = await run([[broken, orders]], 'ORDERS')
    expect(stdout).toMatch(/^Table: +orders\nRows: +1,200\nFiles: +orders.csv\nEncoding: windows/)
    expect(stdout).toContain('│ day    │ VARCHAR │')
    expect((await run([[broken, orders]], 'broken')).stdout).toContain('no end\nname,city\n')
    expect(await run([[broken, orders]], 'oders')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('shop has no table oders; did you mean orders?') as string,
    })
  })

  it('shortens long lists of columns and notices, and says of which tables', async () => {
    const columns = Array.from({ length: 500 }, (_, index) => ({ name: `c${index}`, type: 'DATE' }))
    const notices = Array.from({ length: 20 }, () => orders.notices).flat()
    const { stdout } = await run([
      [
        { ...orders, columns, notices },
        { ...orders, name: 'last' },
      ],
    ])
    expect(stdout).toContain('c0 DATE, c1 DATE')
    expect(Math.max(...stdout.split('\n').map((line) => line.length))).toBeLessThan(260)
    expect(stdout).toContain('1 more notice, about last: name a table to see its own.\n')
  })

  it('prints every field as JSON', async () => {
    expect(JSON.parse((await run([[broken, orders]], '--json')).stdout)).toEqual([broken, orders])
  })

  it('has the node read files that no query has needed yet', async () => {
    const { stdout, process } = await run([[unread], [orders]])
    expect(stdout).toContain('1,200')
    expect(process.queries).toMatchObject([{ options: { route: { localOnly: true } } }])
  })

  it.each([
    ['an engine without data files', [], ''],
    [
      'another node',
      new MeshError('ERR_NOT_SERVING', 'this node does not serve shop', {
        nextStep: 'Run the command on db2.',
      }),
      'Another node answers: this node does not serve shop. For files and notices: Run the command on db2.\n',
    ],
  ])('asks %s by SQL', async (_what, answer, note) => {
    const { code, stdout, stderr } = await run([answer], '--json')
    expect([code, stderr]).toEqual([0, note])
    expect(JSON.parse(stdout)).toMatchObject([
      { name: 'users', columns: [{ name: 'Name', type: 'VARCHAR' }], rows: null },
      { name: 'other.users', columns: [{ name: 'id', type: 'INTEGER' }] },
    ])
  })
})

describe('a query that waits for files', () => {
  it('shows on the terminal which table is read', async () => {
    const answer = Promise.withResolvers<ReturnType<typeof fakeResult>>()
    const process = new FakeProcess({
      terminal: true,
      clockStepMs: 1_000,
      control: () => [{ ...unread, state: 'reading', progress: 0.452 }, broken],
      query: () => answer.promise,
    })
    const running = process.run('db:query', 'shop', 'SELECT 1')
    await expect
      .poll(() => process.stderr.text(), { timeout: 30_000 })
      .toContain('reading orders (45%)')
    answer.resolve(catalogue())
    expect((await running).code).toBe(0)
  })
})
