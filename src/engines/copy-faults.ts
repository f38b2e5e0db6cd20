/**
 * Tells the errors that may be the fault of one copy from those of the statement. Another copy gets
 * such a read. Only if that copy answers is the first one blamed.
 */
import { MeshError } from '../base/errors.ts'

/** Why an engine that counts as ready cannot begin or answer any read at the moment. */
export type Stall = 'frozen' | 'no-connection'

export type CopyFault = Stall | 'damaged' | 'no-memory' | 'no-disk'

/** By SQLSTATE (PostgreSQL manual, Appendix A): the classes 53, 58 and XX. */
const POSTGRES_FAULTS: ReadonlyMap<unknown, CopyFault> = new Map([
  ['53000', 'no-memory'],
  ['53100', 'no-disk'],
  ['53200', 'no-memory'],
  ['53300', 'no-connection'],
  ['58000', 'damaged'],
  ['58030', 'damaged'],
  ['58P01', 'damaged'],
  ['XX000', 'damaged'],
  ['XX001', 'damaged'],
  ['XX002', 'damaged'],
])

export function faultOfSqlState(sqlState: string | undefined): CopyFault | null {
  return POSTGRES_FAULTS.get(sqlState) ?? null
}

/** Takes the error of a read at any engine, here or at a peer. */
export function faultOf(error: unknown): CopyFault | null {
  if (!(error instanceof MeshError)) return null
  const { kind, sqlState } = error.details
  return POSTGRES_FAULTS.get(error.code === 'ERR_SQL' ? kind : sqlState) ?? null
}

/** Whether the statement itself may have used up the copy, and would do so at every other one. */
export function isExhaustion(code: string): boolean {
  return code === 'no-memory' || code === 'no-disk'
}
