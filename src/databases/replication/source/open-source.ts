import { DatabaseCapture } from './database-capture.ts'
import { FolderCapture } from './folder-capture.ts'
import { Source, type SourceDeps } from './source.ts'

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export function openSource(deps: Omit<SourceDeps, 'capture'>): Promise<Source> {
  return Source.open({
    ...deps,
    capture: (given) => (deps.isWritable ? new DatabaseCapture(given) : new FolderCapture(given)),
  })
}
