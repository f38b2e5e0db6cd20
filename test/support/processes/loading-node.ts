/** A node with an empty DuckDB database, and the ways to load files into it. */
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { importFiles, type ImportView } from '../../../src/cli/import/import-files.ts'
import { findSourceFiles } from '../../../src/cli/import/source-files.ts'
import { writeCsv, writeJsonLines } from '../../../src/cli/query/text-writers.ts'
import { connect } from '../../../src/client/connect.ts'
import type { ClientQueryResult } from '../../../src/client/query-result.ts'
import type { TableSettings } from '../../../src/engines/file-tables.ts'
import { prepareFile } from '../../integration/engines/duckdb/fixtures.ts'
import { FakeProcess } from '../../unit/cli/fake-context.ts'
import { TestMesh, until } from './nodes.ts'
import { postgresBin } from './postgres.ts'

const database = 'shop'

export interface LoadingNode {
  readonly folder: string
  /** For statements whose columns are all texts. */
  run(sql: string): Promise<Array<Array<string | null>>>
  /** Writes a result as `rdb db:query` prints it, as CSV or JSON Lines by the path's ending. */
  print(sql: string, path: string): Promise<void>
  /** Appends if the table exists. @throws MeshError */
  import(path: string, table: string, settings?: TableSettings, sheet?: string): Promise<ImportView>
  /** Runs COPY FROM STDIN in psql, and returns its notices and errors. */
  copy(sql: string, data: string): Promise<string>
  stop(): Promise<void>
}

export async function startLoadingNode(statements: readonly string[] = []): Promise<LoadingNode> {
  const mesh = await TestMesh.create()
  try {
    return await startIn(mesh, statements)
  } catch (error) {
    await mesh.stop()
    throw error
  }
}

async function startIn(mesh: TestMesh, statements: readonly string[]): Promise<LoadingNode> {
  const file = join(mesh.folder, 'shop.duckdb')
  await prepareFile(file, statements)
  const node = await mesh.start('primary', {
    args: ['--postgres-listen', '127.0.0.1:0'],
    databaseArgs: ['--db', `${database}=${file},role=primary,threads=1`],
  })
  await node.ready()
  const address = await until('the address', async () => (await node.status()).postgres)
  const client = await connect({ dataDir: node.dataDir })
  return {
    folder: mesh.folder,
    async run(sql) {
      const rows: Array<Array<string | null>> = []
      const result = await client.query(sql, { database })
      for await (const batch of result)
        for (let row = 0; row < batch.rowCount; row++)
          rows.push(result.columns.map((_, column) => batch.value(row, column) as string | null))
      return rows
    },
    async print(sql, path) {
      const result = (await client.query(sql, { database })) as ClientQueryResult
      const { stdout } = new FakeProcess()
      await (path.endsWith('.csv') ? writeCsv : writeJsonLines)(result.printed('text'), stdout)
      await writeFile(path, Buffer.concat(stdout.chunks))
    },
    import: async (path, table, settings = {}, sheet) =>
      await importFiles(client, {
        files: await findSourceFiles([path], sheet),
        settings,
        target: { database, table, mode: 'append' },
        signal: new AbortController().signal,
        onRead: () => Promise.resolve(),
        onLoaded: () => undefined,
      }),
    copy: (sql, data) =>
      new Promise((resolve, reject) => {
        const url = `postgres://mesh@${address}/${database}?client_encoding=UTF8`
        const psql = join(postgresBin ?? '', 'psql')
        const { stdin } = execFile(psql, ['-X', '-c', sql, url], (error, _, stderr) => {
          if (error === null || stderr.includes('ERROR:')) resolve(stderr)
          else reject(new Error('psql failed', { cause: error }))
        })
        stdin?.on('error', reject).end(data)
      }),
    async stop() {
      await client.close()
      await mesh.stop()
    },
  }
}
