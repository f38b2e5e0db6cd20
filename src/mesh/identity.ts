/**
 * The node's identity: an Ed25519 key in `identity.key`, as a libp2p protobuf. It is created once
 * and never replaced, because its PeerId names the node.
 */
import { join } from 'node:path'
import {
  generateKeyPair,
  generateKeyPairFromSeed,
  privateKeyFromProtobuf,
  privateKeyToProtobuf,
} from '@libp2p/crypto/keys'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { MeshError } from '../base/errors.ts'
import { writeFileAtomically } from '../base/files/atomic-write.ts'
import { type DataFolder, IDENTITY_FILE } from '../base/files/data-folder.ts'
import { readPrivateFile } from '../base/files/private-file.ts'

/**
 * Reads the key, or creates it when the file is missing.
 * @throws MeshError as `loadIdentity`; ERR_DATA_DIR_UNUSABLE
 */
export async function loadOrCreateIdentity(
  folder: Pick<DataFolder, 'path'>,
): Promise<Ed25519PrivateKey> {
  const existing = await loadIdentity(folder.path)
  if (existing !== null) return existing
  const key = await generateKeyPair('Ed25519')
  await writeFileAtomically(join(folder.path, IDENTITY_FILE), privateKeyToProtobuf(key), {
    mode: 'create',
  })
  return key
}

/**
 * Reads the key. Returns null when the file is missing.
 * @throws MeshError ERR_KEY_FILE_DAMAGED when the file is empty, damaged, of another type or
 * readable by others
 */
export async function loadIdentity(folderPath: string): Promise<Ed25519PrivateKey | null> {
  const path = join(folderPath, IDENTITY_FILE)
  const bytes = await readPrivateFile(path, {
    code: 'ERR_KEY_FILE_DAMAGED',
    what: 'The identity key file',
  })
  return bytes === null ? null : await decodeKey(path, bytes)
}

async function decodeKey(path: string, bytes: Uint8Array): Promise<Ed25519PrivateKey> {
  if (bytes.length === 0) throw damaged(path, 'it is empty')
  let key
  try {
    key = privateKeyFromProtobuf(bytes)
  } catch (error) {
    throw damaged(path, 'it does not hold a private key', error)
  }
  if (key.type !== 'Ed25519')
    throw damaged(path, `it holds a key of type ${key.type} instead of Ed25519`)
  if (!Buffer.from(privateKeyToProtobuf(key)).equals(bytes))
    throw damaged(path, 'it holds more than a private key')
  // The file holds the seed and the public key, so each half reveals damage in the other.
  const genuine = await generateKeyPairFromSeed('Ed25519', key.raw.subarray(0, 32))
  if (!genuine.equals(key))
    throw damaged(path, 'its private and its public key do not belong together')
  return genuine
}

function damaged(path: string, why: string, cause?: unknown): MeshError {
  return new MeshError(
    'ERR_KEY_FILE_DAMAGED',
    `The identity key file ${path} is damaged: ${why}.`,
    { cause, details: { path } },
  )
}
