/**
 * The request `reedbase.database` asks a member that serves all databases of a server to look for
 * one there now. Its body is the name, and its answer a `Finding`.
 */
import { fieldsOf } from '../../base/json-fields.ts'

export const DATABASE_TYPE = 'reedbase.database'

/**
 * Why a node does not serve a database, the most telling reason first. `misnamed`: the mesh cannot
 * carry the name. `closed`: the node may not connect. `surplus`: the node has too many databases.
 * `unknown`: the server does not answer.
 */
export const ABSENCES = ['misnamed', 'closed', 'surplus', 'unknown', 'missing'] as const
export type Absence = (typeof ABSENCES)[number]

export interface Finding {
  readonly state: 'served' | Absence
  readonly isOfPrimary: boolean
  /** The server's system identifier; empty if it is unknown. */
  readonly system: string
  readonly hasServerRoles: boolean
}

/** A malformed answer, or none, reads as `unknown`. */
export function readFinding(answer: unknown): Finding {
  const { state, isOfPrimary, system, hasServerRoles } = fieldsOf(answer)
  return {
    state: state === 'served' ? state : (ABSENCES.find((one) => one === state) ?? 'unknown'),
    isOfPrimary: isOfPrimary === true,
    system: typeof system === 'string' ? system : '',
    hasServerRoles: hasServerRoles === true,
  }
}
