/** `peers.json`: the peers that operators have allowed and denied on the running node. */
import { join } from 'node:path'
import { hasPeerIdForm } from '../../transport/cluster.ts'
import { readAccessFile, writeAccessFile } from '../../../base/files/access-file.ts'
import { isListOf } from '../../../base/json-fields.ts'

const fileName = 'peers.json'
/** Most PeerIds in each list. */
export const peersMax = 512

export interface PeerLists {
  /** The only peers that may connect. An empty list allows all. */
  readonly allow: readonly string[]
  readonly deny: readonly string[]
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others */
export async function loadPeerLists(folderPath: string): Promise<PeerLists> {
  const lists = await readAccessFile(join(folderPath, fileName), {
    what: 'The lists of peers',
    bytesMax: 64 << 10,
    read: ({ allow, deny }) => (isList(allow) && isList(deny) ? { allow, deny } : null),
    nextStep: 'Restore it, or delete it and peers.required to start with empty lists.',
  })
  return lists ?? { allow: [], deny: [] }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function savePeerLists(folderPath: string, lists: PeerLists): Promise<void> {
  await writeAccessFile(join(folderPath, fileName), lists)
}

function isList(value: unknown): value is string[] {
  return isListOf(value, hasPeerIdForm, peersMax)
}
