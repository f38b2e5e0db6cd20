/** Loads the last known settings of the mesh, so that a node can start without a quorum. */
import type { Log } from '../../base/log.ts'
import { logRetired } from '../config/retired/migrate.ts'
import { withoutRetiredSettings } from './retired-settings.ts'
import { loadMeshSettings, saveMeshSettings } from './settings-file.ts'
import { presentSettings } from './core/records.ts'
import type { CachedSettings } from './core/accept-settings.ts'
import { withMeshSettings } from './apply-settings.ts'
import type { NodeOptions, OwnOptions } from '../config/options.ts'

export interface SettingsAtStart {
  /** The node's options without the settings of the whole mesh. */
  readonly own: OwnOptions
  /** Settings of the whole mesh that the node starts with. */
  readonly knownSettings: CachedSettings
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function optionsAtStart(
  own: OwnOptions,
  folderPath: string,
  log: Pick<Log, 'warn'>,
): Promise<SettingsAtStart & { readonly options: NodeOptions }> {
  const saved = await loadMeshSettings(folderPath)
  const { kept: records, removed } = withoutRetiredSettings(saved.records.values())
  const knownSettings = { ...saved, records }
  if (removed.length > 0)
    await saveMeshSettings(folderPath, knownSettings).catch((error: unknown) => {
      log.warn({ err: error }, 'the settings of the mesh could not be stored')
    })
  logRetired(log, removed, "Removed it from this node's copy of the mesh's settings")
  const { options } = withMeshSettings(own, presentSettings(knownSettings.records))
  return { options, own, knownSettings }
}

/** Wraps options whose sources are unknown. Settings of the mesh do not change them. */
export function fixedOptions(options: NodeOptions): OwnOptions {
  const fixed = { options, values: {} }
  return { ...fixed, given: new Map(), withGiven: () => fixed }
}
