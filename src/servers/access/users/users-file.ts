/** `users.json`: the users of database protocols, as every node of the mesh keeps them. */
import { join } from 'node:path'
import { REMOVED_USERS_MAX, type Users, USERS_MAX } from './core/users.ts'
import { readUserRecords } from './wire/users.ts'
import { readAccessFile, writeAccessFile } from '../../../base/files/access-file.ts'

export const USERS_FILE = 'users.json'
/** Size limit of the file, more than the longest records need. */
const bytesMax = 8 << 20

/** @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is damaged or readable by others */
export async function loadUsers(folderPath: string): Promise<Users> {
  const records = await readAccessFile(join(folderPath, USERS_FILE), {
    what: 'The file of users',
    bytesMax,
    read: ({ users }) => readUserRecords(users, USERS_MAX + REMOVED_USERS_MAX),
    nextStep:
      'Restore it. Or delete it and users.required: the node gets the users again from the other members.',
  })
  return new Map(records?.map((record) => [record.name, record]))
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function saveUsers(folderPath: string, users: Users): Promise<void> {
  await writeAccessFile(join(folderPath, USERS_FILE), { users: [...users.values()] })
}
