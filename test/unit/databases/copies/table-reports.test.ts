import { describe, expect, it } from 'vitest'
import { tableReports } from '../../../../src/databases/copies/table-reports.ts'
import type { TableNotice, TableReport } from '../../../../src/engines/file-tables.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import type { NodesView } from '../../../../src/databases/views.ts'
import { differingOrders } from '../../../support/differing-copies.ts'

const report = {
  name: 'orders',
  digest: null,
  notices: [] as TableNotice[],
} as Partial<TableReport> as TableReport
const engines = new Map([
  ['files', { tables: () => Promise.resolve([report]) } as unknown as QueryEngine],
  ['postgres', {} as QueryEngine],
])
const nodes = (): NodesView =>
  ({ nodes: [{ name: 'db2' }, { name: 'db3' }] }) as unknown as NodesView
const mesh = { nodes, differences: () => [differingOrders], self: () => ({ name: 'near' }) }

describe('the reports about tables', () => {
  it('come from the engine, and are empty for one without data files', async () => {
    expect(await tableReports('files', { engines, ...mesh })).toEqual([report])
    expect(await tableReports('postgres', { engines, ...mesh })).toEqual([])
  })

  it('report which tables differ on other nodes', async () => {
    const users = { tables: () => Promise.resolve([report, { ...report, name: 'prices' }]) }
    const reports = await tableReports('users', {
      ...mesh,
      engines: new Map([['users', users as unknown as QueryEngine]]),
    })
    expect(reports.map(({ notices }) => notices)).toEqual([
      [
        {
          kind: 'copies-differ',
          message: 'The table has other rows or columns on far than on near.',
          nextStep: expect.stringContaining('Run rdb db:tables users orders on each') as string,
          file: null,
          line: null,
          column: null,
        },
      ],
      [],
    ])
  })

  it.each([
    ['aaaaaa and more', 1],
    [null, 1],
    ['changed since', 0],
  ])(
    'report a difference only while the local table is the one that was compared: %s',
    async (digest, count) => {
      const users = { tables: () => Promise.resolve([{ ...report, digest }]) }
      const engines = new Map([['users', users as unknown as QueryEngine]])
      const [orders] = await tableReports('users', { ...mesh, engines })
      expect(orders?.notices).toHaveLength(count)
    },
  )

  it('name the nodes to ask about a database that is not served here', async () => {
    await expect(tableReports('users', { engines, ...mesh })).rejects.toMatchObject({
      code: 'ERR_NOT_SERVING',
      nextStep: 'Run the command on one of db2 and db3.',
    })
  })
})
