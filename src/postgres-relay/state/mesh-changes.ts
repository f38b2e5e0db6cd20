/** Finds the `reedbase.…` settings that a text changes, so that the server is asked for them. */
import { MESH_SPELLING } from '../../postgres-protocol/settings/mesh-names.ts'
import { meshParameters } from '../../postgres-protocol/settings/mesh-settings.ts'
import { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import { readMeshStatement } from '../../postgres-protocol/settings/setting-statement.ts'

interface Change {
  readonly name: string
  readonly isLocal: boolean
}

export const MESH_NAMES: readonly string[] = Array.from(meshParameters(), ({ name }) => name)

/** Returns null unless the statement sets such settings by constant names, and no others. */
export function meshChangesIn(sql: string): readonly Change[] | null {
  const changes = MESH_SPELLING.test(sql) ? changesIn(sql) : []
  const areOwn = changes.every(({ name }) => MESH_NAMES.includes(name.toLowerCase()))
  return changes.length > 0 && areOwn ? changes : null
}

function changesIn(sql: string): readonly Change[] {
  try {
    // An empty parameter is no known name, and makes no call local.
    const statement = readMeshStatement(sql, () => '')
    if (statement?.kind === 'set' || statement?.kind === 'keep') return [statement]
    if (statement?.kind !== 'select') return []
    return statement.calls.filter(({ value }) => value !== undefined)
  } catch (error) {
    if (!(error instanceof SettingError)) throw error
    return []
  }
}
