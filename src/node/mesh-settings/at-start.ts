/** Loads the last known settings of the mesh, so that a node can start without a quorum. */
import { loadMeshSettings } from './settings-file.ts'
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
): Promise<SettingsAtStart & { readonly options: NodeOptions }> {
  const knownSettings = await loadMeshSettings(folderPath)
  const { options } = withMeshSettings(own, presentSettings(knownSettings.records))
  return { options, own, knownSettings }
}

/** Wraps options whose sources are unknown. Settings of the mesh do not change them. */
export function fixedOptions(options: NodeOptions): OwnOptions {
  const fixed = { options, values: {} }
  return { ...fixed, given: new Map(), withGiven: () => fixed }
}
