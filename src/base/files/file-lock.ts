/**
 * Locks an empty file in the kernel, to show that this process runs. The lock ends with the process
 * and is visible in every container that shares the file, whatever its process ids and host name.
 *
 * Node has no `fcntl`, but its SQLite takes such a lock for a transaction. Nothing is committed, so
 * the file stays empty. The holder must not open the file otherwise: closing it drops the lock.
 */
import type * as Sqlite from 'node:sqlite'

const SQLITE_BUSY = 5
/** Timeout for taking a lock while another process tests it. */
const LOCK_WAIT_MS = 1_000

/** Keeps the connections from the garbage collector, which would close them. */
const held = new Set<Sqlite.DatabaseSync>()

/** Returns the function that unlocks, or null if this Node or file system has no locks. */
export function lockFile(path: string): (() => void) | null {
  const database = openFile(path, { readOnly: false })
  if (database === null) return null
  try {
    database.exec(`PRAGMA busy_timeout = ${LOCK_WAIT_MS}; PRAGMA journal_mode = MEMORY`)
    database.exec('BEGIN EXCLUSIVE')
  } catch {
    database.close()
    return null
  }
  held.add(database)
  return () => {
    if (held.delete(database)) database.close()
  }
}

/** Whether any process, this one included, has locked the file; null if that cannot be tested. */
export function isFileLocked(path: string): boolean | null {
  const database = openFile(path, { readOnly: true })
  if (database === null) return null
  try {
    database.exec('PRAGMA schema_version')
    return false
  } catch (error) {
    return (error as { readonly errcode?: number }).errcode === SQLITE_BUSY ? true : null
  } finally {
    database.close()
  }
}

function openFile(
  path: string,
  options: { readonly readOnly: boolean },
): Sqlite.DatabaseSync | null {
  // Windows cannot rename an open file, which the callers do.
  if (process.platform === 'win32') return null
  try {
    return new (loadSqlite().DatabaseSync)(path, options)
  } catch {
    // The file is gone or belongs to another user, or this is Node 22.12, which has no SQLite.
    return null
  }
}

/** Loads the module without the "experimental" warning that older versions of Node print. */
function loadSqlite(): typeof Sqlite {
  const emitWarning = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => undefined
  try {
    return process.getBuiltinModule('node:sqlite')
  } finally {
    process.emitWarning = emitWarning
  }
}
