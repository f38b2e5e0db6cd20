/**
 * `joined.json`: the invitation with which this node has joined its mesh. A restart with the same
 * `--join` does not use it a second time.
 */
import { join } from 'node:path'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'

const fileName = 'joined.json'

/**
 * The id of the last invitation that brought the cluster keys; null before the first.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged
 */
export async function readJoined(folderPath: string): Promise<string | null> {
  const file = await readJsonFile(join(folderPath, fileName), {
    bytesMax: 4_096,
    read: ({ invitation }) => (typeof invitation === 'string' ? { invitation } : null),
    nextStep: 'Remove it, and start the node again.',
  })
  return file?.invitation ?? null
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeJoined(folderPath: string, invitation: string): Promise<void> {
  await writeJsonFile(join(folderPath, fileName), { invitation })
}
