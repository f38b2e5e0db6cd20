/** `peers.json`: the peers that operators have allowed and denied on the running node. */
import { join } from 'node:path'
import { peerIdPattern } from '../../transport/cluster.ts'
import { areTexts, parseJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { readPrivateFile } from '../../../base/files/private-file.ts'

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
  const path = join(folderPath, fileName)
  const bytes = await readPrivateFile(path, {
    code: 'ERR_DATA_DIR_UNUSABLE',
    what: 'The lists of peers',
  })
  if (bytes === null) return { allow: [], deny: [] }
  return parseJsonFile(path, bytes, {
    bytesMax: Infinity,
    read: ({ allow, deny }) => (isList(allow) && isList(deny) ? { allow, deny } : null),
    nextStep: 'Restore it, or delete it to start with empty lists.',
  })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function savePeerLists(folderPath: string, lists: PeerLists): Promise<void> {
  await writeJsonFile(join(folderPath, fileName), lists)
}

function isList(value: unknown): value is string[] {
  return (
    areTexts(value) && value.length <= peersMax && value.every((item) => peerIdPattern.test(item))
  )
}
