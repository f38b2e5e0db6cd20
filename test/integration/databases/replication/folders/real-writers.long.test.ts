/** Polls a sum at a source and at its follower while real programs replace a file of 50 MB. */
import { execFile, spawnSync } from 'node:child_process'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { MeshNode } from '../../../../../src/index.ts'
import { collect } from '../../../../support/collect.ts'
import { CopyMesh, untilLocal } from '../../../../support/copies.ts'
import { postgresBin, TestServer } from '../../../../support/processes/postgres.ts'

const execute = promisify(execFile)
const ROWS = 250_000
const NOTE = 'delivered to the front door '.repeat(7).trim()
const SUM = 'SELECT sum(cents) AS total FROM orders'
const POLL_MS = 50
const hasPandas = spawnSync('python3', ['-c', 'import pandas']).status === 0

/** Each version has other amounts, and ten rows more than the one before. */
const rowsOf = (cents: number): number => ROWS + 10 * cents
const sumOf = (cents: number): string => String(rowsOf(cents) * cents)
const csvOf = (cents: number): string => `cents,note\n${`${cents},${NOTE}\n`.repeat(rowsOf(cents))}`
const queryOf = (cents: number): string =>
  `SELECT ${cents} AS cents, '${NOTE}' AS note FROM generate_series(1, ${rowsOf(cents)})`

describe.skipIf(postgresBin === null)('a file that a program replaces in place', () => {
  let mesh: CopyMesh
  let server: TestServer
  let nodes: MeshNode[]
  let path: string
  let cents = 1

  beforeAll(async () => {
    mesh = await CopyMesh.create()
    server = await TestServer.create()
    path = mesh.at('shop', 'orders.csv')
    await mkdir(mesh.at('shop'))
    await writeFile(path, csvOf(cents))
    // The server may run as a different user.
    await chmod(mesh.folder, 0o755)
    await chmod(path, 0o666)
    nodes = [
      await mesh.start('source', { databases: { shop: mesh.at('shop') } }),
      await mesh.start('follower', { databases: { shop: { follow: true } } }),
    ]
    for (const node of nodes) await untilLocal(node, 'shop', SUM, sumOf(cents))
  })
  afterAll(async () => {
    await mesh.remove()
    await server.remove()
  })

  const WRITERS: Readonly<Record<string, () => Promise<unknown>>> = {
    cp: async () => {
      await writeFile(mesh.at('next.csv'), csvOf(cents))
      await execute('cp', [mesh.at('next.csv'), path])
    },
    'psql -o': () =>
      execute(join(postgresBin ?? '', 'psql'), [
        '-X',
        '--csv',
        '-o',
        path,
        '-c',
        queryOf(cents),
        server.url(),
      ]),
    'COPY TO': () => server.sql(`COPY (${queryOf(cents)}) TO '${path}' (FORMAT csv, HEADER)`),
    ...(hasPandas && {
      'pandas.to_csv': () => {
        const frame = `pandas.DataFrame({'cents': [${cents}] * ${rowsOf(cents)}, 'note': '${NOTE}'})`
        return execute('python3', ['-c', `import pandas; ${frame}.to_csv('${path}', index=False)`])
      },
    }),
  }

  /** Returns all answers up to the first that is the new sum without a warning. */
  async function poll(node: MeshNode): Promise<Set<string>> {
    const answers = new Set<string>()
    while (!answers.has(sumOf(cents))) {
      const sql = `/*+ rdb: local-only, consistency=eventual */ ${SUM}`
      const result = await node.query(sql, { database: 'shop' })
      const [row] = await collect(result.rows())
      answers.add(result.warnings?.[0]?.kind ?? String(row?.['total']))
      await sleep(POLL_MS)
    }
    return answers
  }

  it.each(Object.entries(WRITERS))(
    'gives the old sum, the new sum or a warning: %s',
    async (_, write) => {
      const whole = [sumOf(cents), sumOf(++cents)]
      const [[atSource = [], atFollower = []]] = await Promise.all([
        Promise.all(nodes.map(poll)),
        write(),
      ])
      expect([...whole, 'being-written']).toEqual(expect.arrayContaining([...atSource]))
      expect(whole).toEqual(expect.arrayContaining([...atFollower]))
    },
  )
})
