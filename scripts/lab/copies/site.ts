/** What the soak and the faults share: nodes with one key, and ways to look at them. */
import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { LabError } from '../lab-error.ts'
import { LabNode, type LabNodeOptions, unlessGone } from '../lab-node.ts'
import { prepareDataDir } from '../programs.ts'

/** A read of the node's own copy, as it is. */
export const OWN_COPY = 'local-only, consistency=eventual'

/** Call `createMeshKey` for the folder first. The machine's load must not move any query. */
export function createHost(
  folder: string,
  host: number,
  { flags, ...options }: Pick<LabNodeOptions, 'flags'> & Partial<LabNodeOptions>,
): LabNode {
  return new LabNode({
    name: `host${host}`,
    dataDir: prepareDataDir(folder, host, false),
    logPath: join(folder, `host${host}.log`),
    flags: ['--cpu-threshold', '100', '--memory-threshold', '100', ...flags],
    ...options,
  })
}

export async function createFile(path: string, sql = 'SELECT 1'): Promise<void> {
  const instance = await DuckDBInstance.create(path, { autoinstall_known_extensions: 'false' })
  const connection = await instance.connect()
  await connection.run(sql)
  connection.closeSync()
  instance.closeSync()
}

/** Repeats an attempt until it succeeds. @throws LabError with its last error */
export async function eventually<T>(
  what: string,
  attempt: () => T | Promise<T>,
  withinMs = 90_000,
): Promise<T> {
  for (const untilMs = performance.now() + withinMs; ; await delay(100)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > untilMs)
        throw new LabError(`waited ${withinMs / 1000} s for ${what}: ${String(error)}`)
    }
  }
}

/** The disk space below a path, without what its links lead to. */
export function usedBytes(path: string): number {
  const stats = unlessGone(() => lstatSync(path), null)
  const names = stats?.isDirectory() === true ? unlessGone(() => readdirSync(path), []) : []
  return names.reduce((sum, name) => sum + usedBytes(join(path, name)), 512 * (stats?.blocks ?? 0))
}
