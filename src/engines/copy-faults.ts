/**
 * Tells the errors that may be the fault of one copy from those of the statement. Another copy gets
 * such a read. Only if that copy answers is the first one blamed.
 */
import { MeshError } from '../base/errors.ts'

/** Why an engine that counts as ready cannot begin or answer any read at the moment. */
export type Stall = 'frozen' | 'no-connection'

export type CopyFault = Stall | 'damaged' | 'failing' | 'no-memory' | 'no-disk'

/**
 * Every SQLSTATE of the classes 53, 58, F0 and XX (PostgreSQL manual, Appendix A). Null marks a
 * code that says nothing about the copy.
 */
export const POSTGRES_FAULTS: ReadonlyMap<unknown, CopyFault | null> = new Map([
  ['53000', 'no-memory'],
  ['53100', 'no-disk'],
  ['53200', 'no-memory'],
  ['53300', 'no-connection'],
  // Each server has its own temp_file_limit.
  ['53400', 'no-disk'],
  ['58000', 'damaged'],
  ['58030', 'damaged'],
  // A file of a table is missing, or the library of an extension.
  ['58P01', 'damaged'],
  ['58P02', 'damaged'],
  // The statement gives a file name that is too long.
  ['58P03', null],
  // A file of a text search dictionary is missing or invalid.
  ['F0000', 'damaged'],
  // Only a server that starts finds a lock file in its way.
  ['F0001', null],
  // Extensions report bad input with this code, but a damaged row header or value raises it too.
  ['XX000', 'damaged'],
  ['XX001', 'damaged'],
  ['XX002', 'damaged'],
])

/**
 * By DuckDB's exception type. INTERNAL is left out: it is a bug that the statement would also hit
 * at the next copy, where it may invalidate the database.
 */
const DUCKDB_FAULTS: ReadonlyMap<unknown, CopyFault> = new Map([
  ['Data Corruption', 'damaged'],
  ['IO', 'damaged'],
  ['Serialization', 'damaged'],
  // The database is invalidated.
  ['FATAL', 'damaged'],
  // The exceptions of libraries have this type, such as those of Parquet's decoders.
  ['Invalid', 'damaged'],
  ['Out of Memory', 'no-memory'],
])
/** DuckDB gives a damaged Parquet page the same type as a bad argument of a function. */
const UNREADABLE_PAGE = /^Invalid Input Error: Failed to read file "/
/** DuckDB reports its limit for temporary files as a lack of memory. */
const NO_DISK = /No space left|quota exceeded|not enough space|failed to offload data block/i
const CACHE_FAILURE = /^the table .* (?:could not be read|has no room in the cache): /

/** The files of PostgreSQL's source code that open the server's own data and temporary files. */
const STORAGE_SOURCE = /^(?:md|fd|slru|buffile|fileset|sharedfileset|relmapper|dsm_impl)\.c$/

/** PL/pgSQL, whose RAISE can give any SQLSTATE. */
export const RAISING_SOURCE = 'pl_exec.c'

/** Whether the server may not open one of its files. A missing GRANT has the same SQLSTATE. */
export function isFileDenied(sqlState: string | undefined, sourceFile = ''): boolean {
  return sqlState === '42501' && STORAGE_SOURCE.test(sourceFile)
}

export function faultOfSqlState(sqlState?: string, sourceFile?: string): CopyFault | null {
  if (sourceFile === RAISING_SOURCE) return null
  return isFileDenied(sqlState, sourceFile) ? 'damaged' : (POSTGRES_FAULTS.get(sqlState) ?? null)
}

/**
 * Takes the error of a read at any engine, here or at a peer. An unexpected exception, as of a
 * custom engine, arrives from a peer as ERR_INTERNAL.
 */
export function faultOf(error: unknown): CopyFault | null {
  if (!(error instanceof MeshError) || error.code === 'ERR_INTERNAL') return 'failing'
  const { code, details, message } = error
  if (code === 'ERR_DATABASE_PATH' || details['reason'] === 'file-denied') return 'damaged'
  if (code === 'ERR_TABLE_FILE') return faultOfTable(error)
  if (details['reason'] === 'frozen') return 'frozen'
  if (details['reason'] === 'raised') return null
  if (code !== 'ERR_SQL') return POSTGRES_FAULTS.get(details['sqlState']) ?? null
  const ofDuckDb = UNREADABLE_PAGE.test(message) ? 'damaged' : DUCKDB_FAULTS.get(details['kind'])
  if (ofDuckDb === undefined) return POSTGRES_FAULTS.get(details['kind']) ?? null
  return NO_DISK.test(message) ? 'no-disk' : ofDuckDb
}

/** Whether such a fault may lie in a data file, and not in a database file or in the cache. */
export function isOfDataFile({ code, details, message }: MeshError): boolean {
  if (code === 'ERR_TABLE_FILE') return details['file'] !== undefined
  const { kind } = details
  const isOfReader = kind === 'Invalid' || (kind === 'IO' && !message.includes('database file'))
  return isOfReader || UNREADABLE_PAGE.test(message)
}

/** Whether only damaged storage gives this error. A statement can name a missing file, too. */
export function provesDamage(sqlState: string | undefined, sourceFile?: string): boolean {
  return sqlState === 'XX001' || sqlState === 'XX002' || sourceFile === 'md.c'
}

/** The doubts about a file and wrong settings of a table have this code too. */
function faultOfTable({ details, message }: MeshError): CopyFault | null {
  const isDoubt = details['kind'] !== undefined
  if (isDoubt || (details['file'] === undefined && !CACHE_FAILURE.test(message))) return null
  if (NO_DISK.test(message)) return 'no-disk'
  if (!message.includes('has no room in the cache')) return 'damaged'
  return /memory|allocate|pin block/i.test(message) ? 'no-memory' : 'no-disk'
}

/** Whether the statement itself may have used up the copy, and would do so at every other one. */
export function isExhaustion(code: string): boolean {
  return code === 'no-memory' || code === 'no-disk'
}
