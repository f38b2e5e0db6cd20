import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { MeshNode } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { ask, askLocal, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const COUNT = 'SELECT count(*) FROM t'
const following = { databases: { sales: { follow: true }, shop: { follow: true } } } as const

describe('a follower', () => {
  let mesh: CopyMesh
  let source: MeshNode
  let follower: MeshNode
  const startSource = async (): Promise<void> => {
    source = await mesh.start('a', {
      databases: {
        sales: { path: mesh.at('sales.duckdb'), role: 'primary' },
        shop: { path: mesh.at('shop'), tables: { t: { types: { n: 'VARCHAR' } } } },
      },
    })
  }

  beforeAll(async () => {
    mesh = await CopyMesh.create()
    await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS FROM range(1000) AS r(n)'])
    await mkdir(mesh.at('shop', 'old'), { recursive: true })
    await writeFile(mesh.at('shop', 't.csv'), 'n\n1\n2\n')
    await writeFile(mesh.at('shop', 'old', '1.csv'), 'n\n7\n')
    await startSource()
    follower = await mesh.start('b', following)
  })
  afterAll(() => mesh.remove())

  it('fetches a folder with its settings, and follows its changes', async () => {
    await untilLocal(follower, 'shop', 'SELECT typeof(n) FROM t', 'VARCHAR,VARCHAR')
    await writeFile(mesh.at('shop', 't.csv'), 'n\n1\n2\n3\n')
    await rm(mesh.at('shop', 'old'), { recursive: true })
    await untilLocal(follower, 'shop', COUNT, '3')
    await untilLocal(follower, 'shop', 'SHOW TABLES', 't')
    await expect(ask(follower, 'shop', 'DELETE FROM t')).rejects.toMatchObject({
      code: 'ERR_READ_ONLY',
    })
  })

  it('fetches a DuckDB file, and shows each write through it to its next read', async () => {
    await untilLocal(follower, 'sales', COUNT, '1000')
    for (let rows = 1001; rows <= 1005; rows++) {
      await ask(follower, 'sales', `INSERT INTO t VALUES (${rows})`)
      expect(await ask(follower, 'sales', COUNT)).toBe(String(rows))
    }
    expect(await askLocal(follower, 'sales', 'SELECT current_database()')).toBe('sales')
  })

  it('lets a transaction end on its state, while others go past several checkpoints', async () => {
    await untilLocal(follower, 'sales', COUNT, '1005')
    const options = { readOnly: true, route: 'local-only' }
    await follower.transaction(
      'sales',
      async (transaction) => {
        const count = async () => await collect((await transaction.query(COUNT)).rows())
        const before = await count()
        for (const step of [1, 2, 3]) {
          await ask(source, 'sales', `ALTER TABLE t ADD COLUMN c${step} INTEGER`)
          await ask(source, 'sales', 'INSERT INTO t (n) FROM range(200000)')
          await untilLocal(follower, 'sales', COUNT, String(1005 + step * 200_000))
        }
        expect(await count()).toEqual(before)
      },
      options,
    )
    expect((await readdir(mesh.at('b', 'copies', 'sales', 'slots'))).length).toBeLessThan(4)
  })

  it('serves its state after a restart without the source, and catches up later', async () => {
    await mesh.stop('b')
    await ask(source, 'sales', 'DELETE FROM t WHERE n > 9')
    await mesh.stop('a')
    follower = await mesh.start('b', following)
    await untilLocal(follower, 'sales', COUNT, '601005')
    await startSource()
    await untilLocal(follower, 'sales', COUNT, '40')
  })
})
