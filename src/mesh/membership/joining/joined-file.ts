/**
 * `joined.json`: how this node has joined its mesh. A later start does not use the invitation a
 * second time, and listens where the mesh reaches the node, with or without `--join`.
 */
import { join } from 'node:path'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import type { Fields } from '../../../base/json-fields.ts'

const fileName = 'joined.json'

export interface Joined {
  /** Id of the last invitation that brought the cluster keys; null before the first. */
  readonly invitation: string | null
  /** Null until the node has joined a node on another host. */
  readonly route: JoinedRoute | null
}

export interface JoinedRoute {
  /** The IP address of this host at which the joined node reaches it. */
  readonly host: string
  /** The address of the joined node. */
  readonly towards: string
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged */
export async function readJoined(folderPath: string): Promise<Joined> {
  const joined = await readJsonFile(join(folderPath, fileName), {
    bytesMax: 4_096,
    read: joinedOf,
    nextStep: 'Remove it, and start the node again.',
  })
  return joined ?? { invitation: null, route: null }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeJoined(
  folderPath: string,
  { invitation, route }: Joined,
): Promise<void> {
  await writeJsonFile(join(folderPath, fileName), { invitation: invitation ?? '', ...route })
}

function joinedOf({ invitation, host, towards }: Fields): Joined | null {
  if (typeof invitation !== 'string') return null
  return {
    invitation: invitation === '' ? null : invitation,
    route: typeof host === 'string' && typeof towards === 'string' ? { host, towards } : null,
  }
}
