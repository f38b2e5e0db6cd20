import { expect, it } from 'vitest'
import { inspectDatabasePath } from '../../../../src/engines/duckdb/database-path.ts'

it('says how to create a missing database', async () => {
  await expect(inspectDatabasePath('w', '/nowhere/new.duckdb', 'primary')).rejects.toMatchObject({
    code: 'ERR_DATABASE_PATH',
    nextStep: expect.stringContaining('rdb db:create') as string,
  })
  await expect(inspectDatabasePath('w', '/nowhere/data')).rejects.toMatchObject({
    nextStep: expect.stringContaining('Check that it exists') as string,
  })
})
