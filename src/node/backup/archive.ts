/**
 * The file of a backup: a tar archive with `reedbase-backup.json` first, then the files of the data
 * folder, and last `SHA256SUMS` as `sha256sum` writes it.
 */
import { createHash, type Hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { extract, pack } from 'tar-stream'
import { errorMessage, MeshError, toError } from '../../base/errors.ts'
import { areTexts } from '../../base/files/json-file.ts'
import { fieldsOf, parseJson } from '../../base/json-fields.ts'
import { classOf } from './folder-contents.ts'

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
const BLOCK_BYTES = 512
/** Two empty blocks end a tar archive. */
const END_BYTES = 2 * BLOCK_BYTES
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
  /** The part of `origins` for primaries outside the data folder. Backups up to 0.9.0 lack it. */
  readonly outsideDatabases?: Readonly<Record<string, string>>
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
  const archive = pack()
  let sums = ''
  async function add({ name, content, modifiedWallMs }: ArchivedFile): Promise<void> {
    const { sizeBytes: size, chunks } = Buffer.isBuffer(content)
      ? { sizeBytes: content.length, chunks: [content] }
      : content
    const hash = createHash('sha256')
    const mtime = new Date(Math.max(0, modifiedWallMs))
    await pipeline(
      hashed(chunks, hash),
      nodeStream(archive.entry({ name, size, mtime, mode: 0o600 })),
    )
    sums += sumLine(name, hash)
  }
  async function addAll(): Promise<void> {
    await add(own(manifestName, `${JSON.stringify(manifest, null, 2)}\n`))
    for await (const file of files) await add(file)
    await add(own(sumsName, sums))
    archive.finalize()
  }
  const adding = addAll().catch((error: unknown) => archive.destroy(toError(error)))
  try {
    yield* archive as AsyncIterable<Uint8Array>
  } finally {
    // The caller removes the files that are still being read.
    await adding
  }
}

/** The streams of tar-stream work like Node's, but their types differ. */
function nodeStream(stream: object): NodeJS.WritableStream {
  return stream as NodeJS.WritableStream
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
  const found = await stat(path).catch((error: unknown) => {
    throw unreadable(path, error)
  })
  if (!found.isFile() || found.size < BLOCK_BYTES) throw notABackup(path)
  /** The end of the last entry, with its padding. */
  let end = 0
  const failure = (error: unknown): MeshError => {
    if (error instanceof MeshError) return error
    if (end === 0) return notABackup(path)
    const isCut = end + END_BYTES > found.size
    return damaged(path, isCut ? 'it is cut off' : `after byte ${end}: ${errorMessage(error)}`)
  }
  async function* chunksOf(entry: AsyncIterable<unknown>): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* entry as AsyncIterable<Uint8Array>
    } catch (error) {
      throw failure(error)
    }
  }
  const entries = extract()
  const file = createReadStream(path, { highWaterMark: CHUNK_BYTES })
  file.on('error', (error) => entries.destroy(unreadable(path, error))).pipe(nodeStream(entries))
  try {
    for await (const entry of entries) {
      const { name, size, type, mtime } = entry.header
      if (type !== 'file' || Number.isNaN(mtime.getTime()))
        throw end === 0
          ? notABackup(path)
          : damaged(path, `${JSON.stringify(name)} is not a plain file`)
      end = entry.offset + BLOCK_BYTES * (1 + Math.ceil(size / BLOCK_BYTES))
      if (end > found.size) throw damaged(path, 'it is cut off')
      const content = { sizeBytes: size, chunks: chunksOf(entry) }
      yield { name, content, modifiedWallMs: mtime.getTime() }
    }
    if (end + END_BYTES > found.size) throw damaged(path, 'it is cut off')
  } catch (error) {
    throw failure(error)
  } finally {
    file.destroy()
  }
}

async function manifestOf(
  path: string,
  { name, content }: ArchivedFile<StreamedContent>,
): Promise<Manifest> {
  if (name !== manifestName) throw notABackup(path)
  const value = parseJson(await textOf(content))
  const { format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles } =
    fieldsOf(value)
  const { databases = [], origins = {}, configFile = null, gaps = [] } = fieldsOf(value)
  const outsideDatabases = fieldsOf(fieldsOf(value)['outsideDatabases']) as Record<string, string>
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
    areTexts(Object.values(outsideDatabases)) &&
    (configFile === null || typeof configFile === 'string')
  )
    return {
      ...{ format, version, createdWallMs, peerId, tcpMultiaddrs, cluster, outsideFiles },
      ...{ databases, origins: fieldsOf(origins) as Record<string, string>, configFile, gaps },
      outsideDatabases,
    }
  throw damaged(path, `${manifestName} is invalid`)
}

/** Accepts any kind, so that a later release may add one. */
function isGap(value: unknown): value is DatabaseGap {
  const { database, kind, file, message } = fieldsOf(value)
  return areTexts([database, kind, message]) && (file === null || typeof file === 'string')
}

function unreadable(path: string, cause: unknown): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `${path} cannot be read: ${errorMessage(cause)}`, {
    nextStep: 'Check the path and its permissions.',
    cause,
  })
}

function notABackup(path: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `${path} is not a backup, or its start is damaged`, {
    nextStep: 'Name a file that rdb backup wrote. If you compressed it, decompress it first.',
  })
}

export function damaged(path: string, why: string): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `the backup ${path} is damaged: ${why}`)
}
