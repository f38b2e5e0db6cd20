/**
 * The file of a backup: a tar archive with `reedbase-backup.json` first, then the files of the data
 * folder, and last `SHA256SUMS` as `sha256sum` writes it.
 */
import { createHash, type Hash } from 'node:crypto'
import { type FileHandle, open, stat } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { areTexts } from '../../base/files/json-file.ts'
import { fieldsOf } from '../../base/json-fields.ts'
import { classOf } from './folder-contents.ts'
import {
  BLOCK_BYTES,
  decodeHeader,
  decodePath,
  encodeHeader,
  END_BYTES,
  paddingBytes,
} from './tar.ts'

/** Raise it when an older program would restore a new backup wrongly. */
export const BACKUP_FORMAT = 2
export const FORMAT_WITHOUT_DATABASES = 1
/** Files other than databases are held in memory while they are saved. */
export const FILE_BYTES_MAX = 2 ** 30
/** The size of the manifest and of the checksums. */
const TEXT_BYTES_MAX = 2 ** 26
/** File systems take no longer name for a file or folder. */
const NAME_BYTES_MAX = 255
const CHUNK_BYTES = 2 ** 20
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
  /** Names of the DuckDB files in the backup. Backups of 0.3.0 lack this field and the next two. */
  readonly databases?: readonly string[]
  /** Names in the backup, by each absolute path under which settings may know the file. */
  readonly origins?: Readonly<Record<string, string>>
  /** Name of the configuration file; null if the backup does not hold it. */
  readonly configFile?: string | null
  /** Databases whose current data the backup does not hold. Backups up to 0.4.0 lack this field. */
  readonly gaps?: readonly DatabaseGap[]
}

export interface DatabaseGap {
  readonly database: string
  /**
   * - `stale`: the writes have moved away from the saved file.
   * - `unconfirmed`: they may have.
   * - `missing`: the node's own files are not saved.
   * - `followed`: the fetched files are not saved.
   */
  readonly kind: 'stale' | 'unconfirmed' | 'missing' | 'followed'
  /** Name of the saved file; null if there is none. */
  readonly file: string | null
  readonly message: string
}

export interface StreamedContent {
  readonly sizeBytes: number
  readonly chunks: AsyncIterable<Uint8Array>
}

export interface ArchivedFile<Content = Buffer | StreamedContent> {
  /** Path within the data folder, with forward slashes. */
  readonly name: string
  readonly content: Content
  readonly modifiedWallMs: number
}

/** Whether a file may have this name: it stays within the folder, and is not a lock or the like. */
export function isArchivable(name: string): boolean {
  const parts = name.split('/')
  return (
    !/[\p{Cc}\\]/u.test(name) &&
    // On Windows a colon names a drive or a stream.
    !(process.platform === 'win32' && name.includes(':')) &&
    parts.every(
      (part) => !['', '.', '..'].includes(part) && Buffer.byteLength(part) <= NAME_BYTES_MAX,
    ) &&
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
  let sums = ''
  async function* blocksOf({ content, ...file }: ArchivedFile): AsyncGenerator<Uint8Array> {
    const { sizeBytes, chunks } = Buffer.isBuffer(content)
      ? { sizeBytes: content.length, chunks: [content] }
      : content
    const hash = createHash('sha256')
    yield encodeHeader({ ...file, sizeBytes })
    yield* hashed(chunks, hash)
    yield Buffer.alloc(paddingBytes(sizeBytes))
    sums += sumLine(file.name, hash)
  }
  yield* blocksOf(own(manifestName, `${JSON.stringify(manifest, null, 2)}\n`))
  for await (const file of files) yield* blocksOf(file)
  yield* blocksOf(own(sumsName, sums))
  yield Buffer.alloc(END_BYTES)
}

async function* hashed(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  hash: Hash,
): AsyncGenerator<Uint8Array, void, void> {
  for await (const chunk of chunks) {
    hash.update(chunk)
    yield chunk
  }
}

function sumLine(name: string, hash: Hash): string {
  return `${hash.digest('hex')}  ${name}\n`
}

/** Reads only the start of a backup. @throws MeshError ERR_BACKUP_FILE */
export async function readManifest(path: string): Promise<Manifest> {
  for await (const first of entriesOf(path)) return await manifestOf(path, first)
  throw notABackup(path)
}

/**
 * Passes each file of a backup to `take`, which must read all of it. The checksums come last, so
 * use the files only after this function has returned.
 * @throws MeshError ERR_BACKUP_FILE
 */
export async function readArchive(
  path: string,
  take: (file: ArchivedFile<StreamedContent>) => Promise<void>,
): Promise<Manifest> {
  let manifest: Manifest | null = null
  let sums = ''
  let isVerified = false
  const names = new Set<string>()
  for await (const entry of entriesOf(path)) {
    const { name, content } = entry
    const hash = createHash('sha256')
    const file = { ...entry, content: { ...content, chunks: hashed(content.chunks, hash) } }
    if (manifest === null) manifest = await manifestOf(path, file)
    else if (isVerified) throw damaged(path, 'a file follows its checksums')
    else if (name === sumsName) {
      if ((await textOf(content)) !== sums) throw damaged(path, 'a checksum does not match')
      isVerified = true
    } else if (!isArchivable(name) || names.has(name))
      throw damaged(path, `${JSON.stringify(name)} cannot be a file of a data folder`)
    else await take(file)
    names.add(name)
    sums += sumLine(name, hash)
  }
  if (manifest === null) throw notABackup(path)
  if (!isVerified) throw damaged(path, 'its checksums are missing')
  const { databases = [], origins = {}, configFile } = manifest
  const lost = [...databases, ...Object.values(origins), configFile ?? sumsName].find(
    (name) => !names.has(name),
  )
  if (lost !== undefined) throw damaged(path, `it lacks ${JSON.stringify(lost)}`)
  return manifest
}

async function textOf({ sizeBytes, chunks }: StreamedContent): Promise<string> {
  return sizeBytes > TEXT_BYTES_MAX ? '' : (await buffer(chunks)).toString('utf8')
}

async function* entriesOf(path: string): AsyncGenerator<ArchivedFile<StreamedContent>, void, void> {
  let file: FileHandle | null = null
  try {
    const found = await stat(path)
    if (!found.isFile() || found.size < BLOCK_BYTES) throw notABackup(path)
    const source = (file = await open(path, 'r'))
    const read = async (position: number, bytes: number): Promise<Buffer> => {
      if (position + bytes > found.size) throw damaged(path, 'it is cut off')
      return (await source.read(Buffer.alloc(bytes), { position })).buffer
    }
    async function* chunksOf(start: number, end: number): AsyncGenerator<Buffer, void, void> {
      for (let at = start; at < end; at += CHUNK_BYTES)
        yield await read(at, Math.min(CHUNK_BYTES, end - at))
    }
    let longName: string | null = null
    for (let at = 0; ;) {
      const block = await read(at, BLOCK_BYTES)
      if (block.every((byte) => byte === 0)) {
        await read(at, END_BYTES)
        return
      }
      const header = decodeHeader(block)
      if (header === null)
        throw at === 0 ? notABackup(path) : damaged(path, `byte ${at} does not begin a plain file`)
      const { sizeBytes } = header
      const end = at + BLOCK_BYTES + sizeBytes
      if (end > found.size) throw damaged(path, 'it is cut off')
      const content = { sizeBytes, chunks: chunksOf(at + BLOCK_BYTES, end) }
      if (header.isExtended === true) {
        longName = decodePath(await textOf(content))
        if (longName === null)
          throw at === 0 ? notABackup(path) : damaged(path, `byte ${at} does not begin a name`)
      } else {
        yield { ...header, name: longName ?? header.name, content }
        longName = null
      }
      at = end + paddingBytes(sizeBytes)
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

async function manifestOf(
  path: string,
  { name, content }: ArchivedFile<StreamedContent>,
): Promise<Manifest> {
  if (name !== manifestName) throw notABackup(path)
  const text = await textOf(content)
  let value: unknown = null
  try {
    value = JSON.parse(text)
  } catch {
    // Invalid JSON is reported like any other damage.
  }
  const { format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles } =
    fieldsOf(value)
  const { databases = [], origins = {}, configFile = null, gaps = [] } = fieldsOf(value)
  if (typeof format === 'number' && format > BACKUP_FORMAT)
    throw new MeshError(
      'ERR_BACKUP_FILE',
      `${path} has format ${format}, and this version reads backups up to format ${BACKUP_FORMAT}`,
      { nextStep: `Restore it with the version that wrote it: ${JSON.stringify(version)}.` },
    )
  if (
    (format === BACKUP_FORMAT || format === FORMAT_WITHOUT_DATABASES) &&
    typeof version === 'string' &&
    typeof createdWallMs === 'number' &&
    !Number.isNaN(new Date(createdWallMs).getTime()) &&
    typeof peerId === 'string' &&
    areTexts(tcpMultiaddrs) &&
    (cluster === null || typeof cluster === 'string') &&
    areTexts(outsideFiles) &&
    areTexts(databases) &&
    Array.isArray(gaps) &&
    gaps.every(isGap) &&
    areTexts(Object.values(fieldsOf(origins))) &&
    (configFile === null || typeof configFile === 'string')
  )
    return {
      ...{ format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles },
      ...{ databases, origins: fieldsOf(origins) as Record<string, string>, configFile, gaps },
    }
  throw damaged(path, `${manifestName} is invalid`)
}

/** Accepts any kind, so that a later release may add one. */
function isGap(value: unknown): value is DatabaseGap {
  const { database, kind, file, message } = fieldsOf(value)
  return areTexts([database, kind, message]) && (file === null || typeof file === 'string')
}

function notABackup(path: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `${path} is not a backup, or its start is damaged`, {
    nextStep: 'Name a file that rdb backup wrote. If you compressed it, decompress it first.',
  })
}

export function damaged(path: string, why: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `the backup ${path} is damaged: ${why}`)
}
