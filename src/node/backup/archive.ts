/**
 * The file of a backup: a tar archive with `reedbase-backup.json` first, then the files of the data
 * folder, and last `SHA256SUMS` as `sha256sum` writes it.
 */
import { createHash } from 'node:crypto'
import { type FileHandle, open, stat } from 'node:fs/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { areTexts } from '../../base/files/json-file.ts'
import { fieldsOf } from '../../base/json-fields.ts'
import { classOf } from './folder-contents.ts'
import {
  BLOCK_BYTES,
  decodeHeader,
  encodeHeader,
  END_BYTES,
  NAME_BYTES_MAX,
  paddingBytes,
} from './tar.ts'

/** Raise it when an older program would restore a new backup wrongly. */
export const BACKUP_FORMAT = 1
/** Files are held in memory, one at a time. */
export const FILE_BYTES_MAX = 2 ** 30
const manifestName = 'reedbase-backup.json'
const sumsName = 'SHA256SUMS'

export interface Manifest {
  readonly format: number
  /** Version of the program that wrote the backup. */
  readonly version: string
  readonly createdWallMs: number
  readonly peerId: string
  /** Addresses of the node, if it was running. */
  readonly tcpMultiaddrs: readonly string[]
  readonly cluster: string | null
  /** Files that the options name, and databases in the folder, which the backup does not hold. */
  readonly outsideFiles: readonly string[]
}

export interface ArchivedFile {
  /** Path within the data folder, with forward slashes. */
  readonly name: string
  readonly content: Buffer
  readonly modifiedWallMs: number
}

/** Whether a file may have this name: it stays within the folder, and is not a lock or the like. */
export function isArchivable(name: string): boolean {
  const parts = name.split('/')
  return (
    Buffer.byteLength(name) <= NAME_BYTES_MAX &&
    !/[\p{Cc}\\:]/u.test(name) &&
    parts.every((part) => !['', '.', '..'].includes(part)) &&
    ![manifestName, sumsName].includes(name) &&
    [name, parts[0] ?? ''].every((path) => classOf(path) !== 'recreated')
  )
}

export async function* encodeArchive(
  manifest: Manifest,
  files: AsyncIterable<ArchivedFile>,
): AsyncGenerator<Uint8Array, void, void> {
  const own = (name: string, text: string): ArchivedFile => ({
    name,
    content: Buffer.from(text),
    modifiedWallMs: manifest.createdWallMs,
  })
  const first = own(manifestName, `${JSON.stringify(manifest, null, 2)}\n`)
  let sums = sumLine(first)
  yield* blocksOf(first)
  for await (const file of files) {
    sums += sumLine(file)
    yield* blocksOf(file)
  }
  yield* blocksOf(own(sumsName, sums))
  yield Buffer.alloc(END_BYTES)
}

function blocksOf(file: ArchivedFile): Uint8Array[] {
  const sizeBytes = file.content.length
  return [encodeHeader({ ...file, sizeBytes }), file.content, Buffer.alloc(paddingBytes(sizeBytes))]
}

function sumLine({ name, content }: ArchivedFile): string {
  return `${createHash('sha256').update(content).digest('hex')}  ${name}\n`
}

/** Reads only the start of a backup. @throws MeshError ERR_BACKUP_FILE */
export async function readManifest(path: string): Promise<Manifest> {
  for await (const first of entriesOf(path)) return manifestOf(path, first)
  throw notABackup(path)
}

/**
 * Passes each file of a backup to `take`. The checksums come last, so use the files only after this
 * function has returned.
 * @throws MeshError ERR_BACKUP_FILE
 */
export async function readArchive(
  path: string,
  take: (file: ArchivedFile) => Promise<void>,
): Promise<Manifest> {
  let manifest: Manifest | null = null
  let sums = ''
  let isVerified = false
  const names = new Set<string>()
  for await (const file of entriesOf(path)) {
    const { name, content } = file
    if (manifest === null) manifest = manifestOf(path, file)
    else if (isVerified) throw damaged(path, 'a file follows its checksums')
    else if (name === sumsName) {
      if (content.toString('utf8') !== sums) throw damaged(path, 'a checksum does not match')
      isVerified = true
    } else if (!isArchivable(name) || names.has(name))
      throw damaged(path, `${JSON.stringify(name)} cannot be a file of a data folder`)
    else await take(file)
    names.add(name)
    sums += sumLine(file)
  }
  if (manifest === null) throw notABackup(path)
  if (!isVerified) throw damaged(path, 'its checksums are missing')
  return manifest
}

async function* entriesOf(path: string): AsyncGenerator<ArchivedFile, void, void> {
  let file: FileHandle | null = null
  try {
    const found = await stat(path)
    if (!found.isFile() || found.size < BLOCK_BYTES) throw notABackup(path)
    const source = (file = await open(path, 'r'))
    const read = async (position: number, bytes: number): Promise<Buffer> => {
      if (position + bytes > found.size) throw damaged(path, 'it is cut off')
      return (await source.read(Buffer.alloc(bytes), { position })).buffer
    }
    for (let at = 0; ;) {
      const block = await read(at, BLOCK_BYTES)
      if (block.every((byte) => byte === 0)) {
        await read(at, END_BYTES)
        return
      }
      const header = decodeHeader(block)
      if (header === null || header.sizeBytes > FILE_BYTES_MAX)
        throw at === 0 ? notABackup(path) : damaged(path, `byte ${at} does not begin a plain file`)
      yield { ...header, content: await read(at + BLOCK_BYTES, header.sizeBytes) }
      at += BLOCK_BYTES + header.sizeBytes + paddingBytes(header.sizeBytes)
    }
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw new MeshError('ERR_BACKUP_FILE', `${path} cannot be read: ${errorMessage(error)}`, {
      nextStep: 'Check the path and its permissions.',
      cause: error,
    })
  } finally {
    await file?.close()
  }
}

function manifestOf(path: string, { name, content }: ArchivedFile): Manifest {
  if (name !== manifestName) throw notABackup(path)
  let value: unknown = null
  try {
    value = JSON.parse(content.toString('utf8'))
  } catch {
    // Invalid JSON is reported like any other damage.
  }
  const { format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles } =
    fieldsOf(value)
  if (typeof format === 'number' && format > BACKUP_FORMAT)
    throw new MeshError(
      'ERR_BACKUP_FILE',
      `${path} has format ${format}, and this version reads backups up to format ${BACKUP_FORMAT}`,
      { nextStep: `Restore it with the version that wrote it: ${JSON.stringify(version)}.` },
    )
  if (
    format === BACKUP_FORMAT &&
    typeof version === 'string' &&
    typeof createdWallMs === 'number' &&
    !Number.isNaN(new Date(createdWallMs).getTime()) &&
    typeof peerId === 'string' &&
    areTexts(tcpMultiaddrs) &&
    (cluster === null || typeof cluster === 'string') &&
    areTexts(outsideFiles)
  )
    return { format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles }
  throw damaged(path, `${manifestName} is invalid`)
}

function notABackup(path: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `${path} is not a backup, or its start is damaged`, {
    nextStep: 'Name a file that rdb backup wrote. If you compressed it, decompress it first.',
  })
}

export function damaged(path: string, why: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `the backup ${path} is damaged: ${why}`)
}
