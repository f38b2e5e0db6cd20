/**
 * The keyring: a text file with one cluster key per line, the one in use first. During a rotation
 * keys overlap: a new key is added everywhere, then used everywhere, then the old one is removed.
 * Lines that start with `#!` hold the state that nodes share beside the keys: the removed keys, and
 * how often the key in use has changed. They also name the keys that this node has stopped using.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { keysMax, removedMax } from './core/ring.ts'
import { MeshError } from '../../../base/errors.ts'
import { clusterKeyBytes, keyFingerprint } from '../../transport/cluster.ts'
import { writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { readPrivateFile } from '../../../base/files/private-file.ts'

const fileName = 'keyring'

export interface Keyring {
  /** 32 bytes each, the one in use first. Empty without a keyring. */
  readonly keys: readonly Uint8Array[]
  readonly inUse: Uint8Array | null
  /** Fingerprints of removed keys, which must not return; the latest last. */
  readonly removed: readonly string[]
  /** Rises with each change of the key in use. The choice with the higher version wins. */
  readonly useVersion: number
  /** Fingerprints of held keys that were in use here before. Absent without any. */
  readonly retired?: readonly string[]
}

export interface KeyDescription {
  readonly fingerprint: string
  readonly inUse: boolean
}

export function generateKey(): Uint8Array {
  return new Uint8Array(randomBytes(clusterKeyBytes))
}

export function listKeys(keyring: Keyring): KeyDescription[] {
  return keyring.keys.map((key, index) => ({
    fingerprint: keyFingerprint(key),
    inUse: index === 0,
  }))
}

/**
 * @throws MeshError ERR_KEYRING_DAMAGED when the file is malformed, readable by others, or has a
 * key twice or more than 4 keys
 */
export async function loadKeyring(folderPath: string): Promise<Keyring> {
  const path = join(folderPath, fileName)
  const bytes = await readPrivateFile(path, { code: 'ERR_KEYRING_DAMAGED', what: 'The keyring' })
  return bytes === null
    ? { keys: [], inUse: null, removed: [], useVersion: 0 }
    : parse(path, bytes.toString('utf8'))
}

/**
 * Replaces the file atomically.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function saveKeyring(
  folderPath: string,
  keyring: Omit<Keyring, 'inUse'>,
): Promise<void> {
  await makeFolder(folderPath)
  await writeFileAtomically(join(folderPath, fileName), format(keyring), { mode: 'replace' })
}

/**
 * Adds a key; `use` puts it first. Creates the folder if need be, and works without its lock. When
 * two processes add a key at the same time, the later one wins.
 * @throws MeshError ERR_KEYRING_DAMAGED when the file is damaged or already holds 4 other keys;
 * ERR_DATA_DIR_UNUSABLE
 */
export async function addKey(
  folderPath: string,
  key: Uint8Array,
  options: { readonly use: boolean },
): Promise<Keyring> {
  if (key.length !== clusterKeyBytes) throw new RangeError('a cluster key is 32 bytes')
  const path = join(folderPath, fileName)
  const { keys, removed, useVersion, retired = [] } = await loadKeyring(folderPath)
  const known = keys.some((other) => timingSafeEqual(other, key))
  const others = keys.filter((other) => !timingSafeEqual(other, key))
  const after = options.use ? [key, ...others] : known ? keys : [...keys, key]
  if (after.length > keysMax) {
    throw new MeshError(
      'ERR_KEYRING_DAMAGED',
      `The keyring ${path} already holds ${keysMax} keys.`,
      {
        nextStep:
          'Take a key that is no longer used out with rdb keys:remove, or delete its line where no node runs.',
        details: { path },
      },
    )
  }
  const changed = {
    keys: after,
    removed,
    ...retiredAfter({ keys, retired }, after),
    useVersion:
      options.use && keys.length > 0 && after[0] !== keys[0] ? useVersion + 1 : useVersion,
  }
  await saveKeyring(folderPath, changed)
  return { ...changed, inUse: after[0] ?? null }
}

/** Returns the field `retired` of a keyring whose keys change to `keys`. */
export function retiredAfter(
  before: Pick<Keyring, 'keys' | 'retired'>,
  keys: readonly Uint8Array[],
): Pick<Keyring, 'retired'> {
  const used = [...before.keys.slice(0, 1).map(keyFingerprint), ...(before.retired ?? [])]
  const retired = keys
    .slice(1)
    .map(keyFingerprint)
    .filter((fingerprint) => used.includes(fingerprint))
  return retired.length === 0 ? {} : { retired }
}

export async function makeFolder(path: string): Promise<void> {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `The data folder ${path} cannot be created: ${(error as Error).message}.`,
      { cause: error, details: { path } },
    )
  }
}

function format({ keys, removed, useVersion, retired = [] }: Omit<Keyring, 'inUse'>): string {
  const lines = keys.map(
    (key) => `${Buffer.from(key).toString('base64url')} # ${keyFingerprint(key)}`,
  )
  return [
    '# ReedBase Mesh cluster keys, the one in use first. Secret: whoever has a key may join.',
    ...lines,
    ...(useVersion > 0 ? [`#! changes ${useVersion}`] : []),
    ...removed.map((fingerprint) => `#! removed ${fingerprint}`),
    ...retired.map((fingerprint) => `#! retired ${fingerprint}`),
    '',
  ].join('\n')
}

function parse(path: string, text: string): Keyring {
  const keys: Uint8Array[] = []
  const removed: string[] = []
  const retired: string[] = []
  let useVersion = 0
  const fingerprints = new Set<string>()
  text.split('\n').forEach((line, index) => {
    const [content = '', comment = ''] = line.split('#').map((part) => part.trim())
    const [, changes, gone, former] =
      /^#! (?:changes (\d{1,15})|removed ([0-9a-f]{16})|retired ([0-9a-f]{16}))$/.exec(
        line.trim(),
      ) ?? []
    if (changes !== undefined) useVersion = Number(changes)
    if (gone !== undefined) removed.push(gone)
    if (former !== undefined) retired.push(former)
    if (content === '') return
    const key = parseKey(content)
    if (key === null)
      throw damaged(
        path,
        `line ${index + 1} does not hold a key of 32 bytes in base64url or hexadecimal digits`,
      )
    const fingerprint = keyFingerprint(key)
    // A typing error gives another valid key, which only the fingerprint reveals.
    if (/^[0-9a-f]{16}$/.test(comment) && comment !== fingerprint)
      throw damaged(path, `the key on line ${index + 1} does not match its fingerprint`)
    if (fingerprints.has(fingerprint))
      throw damaged(path, `the key on line ${index + 1} is there twice`)
    fingerprints.add(fingerprint)
    keys.push(key)
  })
  if (keys.length === 0) throw damaged(path, 'it holds no key')
  if (keys.length > keysMax)
    throw damaged(path, `it holds ${keys.length} keys, and at most ${keysMax} are allowed`)
  return {
    keys,
    inUse: keys[0] ?? null,
    removed: removed.slice(-removedMax),
    useVersion,
    ...retiredAfter({ keys, retired }, keys),
  }
}

function parseKey(text: string): Uint8Array | null {
  if (/^[0-9a-fA-F]{64}$/.test(text)) return new Uint8Array(Buffer.from(text, 'hex'))
  if (!/^[A-Za-z0-9_-]{43}$/.test(text)) return null
  const key = new Uint8Array(Buffer.from(text, 'base64url'))
  return Buffer.from(key).toString('base64url') === text ? key : null
}

function damaged(path: string, why: string): MeshError {
  return new MeshError('ERR_KEYRING_DAMAGED', `The keyring ${path} is damaged: ${why}.`, {
    details: { path },
  })
}
