import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createRecordingLog } from '../../../../support/log.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('settings of tables', () => {
  let folder: DataFolder
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('Orders.csv', 'id,zip\n1,10115\n')
  })
  afterEach(() => folder.remove())

  it('belong to a table whatever the case of its name', async () => {
    const engine = await folder.serve({ tables: { Orders: { types: { ZIP: 'VARCHAR' } } } })
    expect(await rows(engine, 'FROM orders')).toEqual([[1n, '10115']])
    await engine.close()
  })

  it.each(['INTEGR', 'DECIMAL(99)', "INTEGER) FROM read_csv('x'"])(
    'name a type that DuckDB does not have: %s',
    async (type) => {
      const engine = await folder.serve({ tables: { orders: { types: { zip: type } } } })
      await expect(rows(engine, 'FROM orders')).rejects.toMatchObject({
        code: 'ERR_TABLE_FILE',
        message: expect.stringContaining(`The type "${type}" of column zip is not a DuckDB type.`),
        nextStep: 'Set types.zip of the table to one such as VARCHAR, BIGINT or DECIMAL(18,2).',
      })
      await engine.close()
    },
  )

  it('are reported when they name a column or a table that is not there', async () => {
    const log = createRecordingLog()
    const engine = await folder.serve({
      log,
      tables: { orders: { types: { zipp: 'VARCHAR' } }, ordres: { header: true } },
    })
    await rows(engine, 'FROM orders')
    const [table] = await engine.tables()
    expect(table?.notices).toEqual([
      {
        kind: 'unknown-column',
        message: 'The setting types names the column zipp, which the table does not have.',
        nextStep: 'Correct it to one of: id, zip.',
        file: null,
        line: null,
        column: 'zipp',
      },
    ])
    expect(log.lines.filter((line) => line.includes('ordres'))).toEqual([
      'warn The settings of test.ordres have no effect: there is no such table.',
    ])
    await engine.close()
  })
})
