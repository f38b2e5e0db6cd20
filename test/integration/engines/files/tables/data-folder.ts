import { appendFile, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type {
  DuckDbEngine,
  DuckDbOptions,
} from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { collect, run } from '../../../../support/contracts/query-engine.ts'
import { openEngine, temporaryFolder } from '../../duckdb/fixtures.ts'

/** A folder of data files, and engines that serve it with a cache that outlives them. */
export class DataFolder {
  readonly root: string
  readonly path: string
  readonly remove: () => Promise<void>

  private constructor(root: Awaited<ReturnType<typeof temporaryFolder>>) {
    this.root = root.path
    this.path = join(root.path, "it's data")
    this.remove = () => root.remove()
  }

  static async create(): Promise<DataFolder> {
    const folder = new DataFolder(await temporaryFolder())
    await mkdir(folder.path)
    return folder
  }

  at(name: string): string {
    return join(this.path, name)
  }

  async put(name: string, text: string | Uint8Array): Promise<void> {
    await mkdir(dirname(this.at(name)), { recursive: true })
    await writeFile(this.at(name), text)
  }

  append(name: string, text: string): Promise<void> {
    return appendFile(this.at(name), text)
  }

  serve(more: Partial<DuckDbOptions> = {}): Promise<DuckDbEngine> {
    return openEngine(this.path, { cacheDir: join(this.root, 'cache'), ...more })
  }
}

export async function rows(engine: DuckDbEngine, sql: string): Promise<readonly unknown[][]> {
  return (await collect(await run(engine, sql))).rows as unknown[][]
}
