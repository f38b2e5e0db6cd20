/** Implements `--everywhere`, with which a command changes all nodes of the mesh. */
import { userInfo } from 'node:os'
import { MeshError } from '../../../base/errors.ts'
import {
  type DatabaseFields,
  databaseFieldsOf,
  databaseValueOf,
} from '../../../node/mesh-settings/database-settings.ts'
import { DATABASE_PREFIX } from '../../../node/mesh-settings/apply-settings.ts'
import type { MeshSettingsView } from '../../../node/mesh-settings/views.ts'
import type { CliContext } from '../../context.ts'
import type { LocalNode } from '../../local-node.ts'

/** Returns the account that runs the command, for the history of settings. */
export function accountOf({ env }: Pick<CliContext, 'env'>): string {
  try {
    return (env['SUDO_USER'] ?? userInfo().username).slice(0, 64)
  } catch {
    return '' // A container may have a user id without a name.
  }
}

/**
 * Changes the setting of a database for the whole mesh. `edit` receives the present fields (empty
 * without a setting) and returns the new ones; an empty result removes the setting.
 * @throws MeshError ERR_VALUE_CHANGED when another change comes in between
 */
export async function changeDatabaseEverywhere(
  node: LocalNode,
  name: string,
  edit: (fields: DatabaseFields) => DatabaseFields,
  context: CliContext,
): Promise<MeshSettingsView> {
  const key = `${DATABASE_PREFIX}${name}`
  const { settings } = await node.ask('settings-list', { mesh: false })
  const current = settings.find((setting) => setting.key === key)
  const fields = edit(current === undefined ? {} : databaseFieldsOf(current.value))
  return await node.ask('settings-change', {
    key,
    value: Object.keys(fields).length === 0 ? null : databaseValueOf(fields),
    ifVersion: current?.version ?? 0,
    by: accountOf(context),
  })
}

/** @throws MeshError ERR_OPTION_INVALID for a flag that only makes sense for one node */
export function refuseWithEverywhere(flags: Readonly<Record<string, boolean>>): void {
  const [flag] = Object.entries(flags).find(([, isGiven]) => isGiven) ?? []
  if (flag !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', `${flag} is for one node, --everywhere for all`, {
      nextStep: 'Leave one of them out.',
    })
}
