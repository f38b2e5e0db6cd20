/** Reads and writes `mesh-settings.json`: the mesh-wide settings in force at this node. */
import { join } from 'node:path'
import type { SettingRecord } from './core/records.ts'
import type { CachedSettings } from './core/accept-settings.ts'
import { readSettingRecord } from './wire/mesh-settings.ts'
import { writeJsonFile, readPrivateJsonFile } from '../../base/files/json-file.ts'

export const MESH_SETTINGS_FILE = 'mesh-settings.json'
/** Maximum size of the file, larger than all settings that nodes can agree on. */
const bytesMax = 32 << 20

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others */
export async function loadMeshSettings(folderPath: string): Promise<CachedSettings> {
  const cached = await readPrivateJsonFile(join(folderPath, MESH_SETTINGS_FILE), {
    what: "The file of the mesh's settings",
    bytesMax,
    read: ({ settings, source }) => {
      if (!Array.isArray(settings)) return null
      const read = settings.map(readSettingRecord)
      return read.every((record): record is SettingRecord => record !== null)
        ? {
            records: new Map(read.map((record) => [record.key, record])),
            source: typeof source === 'string' ? source : null,
          }
        : null
    },
    nextStep: 'Restore it. Or delete it: the node gets the settings again from the other nodes.',
  })
  return cached ?? { records: new Map(), source: null }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function saveMeshSettings(
  folderPath: string,
  { records, source }: CachedSettings,
): Promise<void> {
  const settings = [...records.values()]
  await writeJsonFile(join(folderPath, MESH_SETTINGS_FILE), { source, settings })
}
