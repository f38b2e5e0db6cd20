/** Checks the files of a configuration before a node starts with it. */
import { existsSync } from 'node:fs'
import { checkUnowned } from '../../engines/duckdb/file/file-owners.ts'
import type { DatabaseOptions } from '../options.ts'
import { copyFolderOf, savedRolePathOf } from '../replication/paths.ts'

/** Refuses two names for a file that is written. @throws MeshError ERR_DATABASE_PATH */
export async function checkFileOwners({
  dataDir,
  databases,
}: {
  readonly dataDir: string
  readonly databases: readonly DatabaseOptions[]
}): Promise<void> {
  // After a handover the configured path is not served.
  const uses = databases
    .filter(({ name }) => !existsSync(savedRolePathOf(copyFolderOf(dataDir, name))))
    .map(({ name, path, role }) => ({ database: name, path, role }))
  for (const [index, use] of uses.entries()) await checkUnowned(use, uses.slice(0, index))
}
