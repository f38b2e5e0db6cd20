/** Objects in an S3-compatible bucket. AWS's client finds keys and endpoint as its own tools do. */
import { createHash, getFips, randomBytes } from 'node:crypto'
import { extname } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { PutObjectRequest, S3, S3ServiceException } from '@aws-sdk/client-s3'
import { raceSignal } from 'race-signal'
import { anySignal } from '../../../base/any-signal.ts'
import { keptPath } from '../../../base/builds/kept-build.ts'
import { toMeshError } from '../../../base/errors.ts'
import { StoreError } from '../archive-error.ts'
import { BUCKET_URL } from '../options.ts'
import type { ObjectStore } from './object-store.ts'
import type * as S3Module from './s3-client.ts'

const CONNECT_MS = 5_000
const SILENT_MS = 20_000
/** For one object, with the client's retries. */
const CALL_MS = 120_000
const BODY_ATTEMPTS = 3
/** Keys from AWS's files are read again after this time, and all others after a failure. */
const FILE_KEYS_MS = 5_000
const Status = { badRequest: 400, preconditionFailed: 412, notImplemented: 501, full: 507 } as const
const REFUSALS: readonly number[] = [400, 401, 403, 404, 405, 501]

type Permission = 'GetObject' | 'PutObject' | 'DeleteObject' | 'ListBucket'

export async function openBucket(url: string, signal: AbortSignal): Promise<ObjectStore> {
  const file = keptPath(new URL(`./s3-client${extname(import.meta.url)}`, import.meta.url))
  const { S3, findRegion } = (await import(pathToFileURL(file).href)) as typeof S3Module
  const { env } = process
  const client = new S3({
    region: await findRegion(),
    followRegionRedirects: true,
    // The client passes this on to its reader of keys, which otherwise reads each file only once.
    ...{ ignoreCache: true },
    forcePathStyle: (env['AWS_ENDPOINT_URL_S3'] ?? env['AWS_ENDPOINT_URL']) !== undefined,
    // Not all servers know these checksums, and every object of an archive has its own.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler: { connectionTimeout: CONNECT_MS, socketTimeout: SILENT_MS },
  })
  signal.addEventListener('abort', () => client.destroy(), { once: true })
  return new BucketStore(url, client, signal)
}

interface Place {
  readonly Bucket: string
  readonly Key: string
}

class BucketStore implements ObjectStore {
  readonly url: string
  answeredWallMs: number | undefined
  readonly #client: S3
  readonly #signal: AbortSignal
  readonly #checkKey = `check.${randomBytes(6).toString('hex')}`
  /** Whether the server honours `If-None-Match`; null before the first check. */
  #hasConditions: boolean | null = null
  #isVersioned = false
  #keysDueMs = 0

  constructor(url: string, client: S3, signal: AbortSignal) {
    this.url = url
    this.#client = client
    this.#signal = signal
    client.middlewareStack.add((next) => async (request) => {
      const answer = await next(request)
      const { headers } = answer.response as { readonly headers: { readonly date?: string } }
      this.answeredWallMs = Date.parse(headers.date ?? '') || undefined
      return answer
    })
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.#call('GetObject', key, async (place, options) => {
      for (let attempt = 1; ; attempt++) {
        const found = await this.#client.getObject(place, options).catch((error: unknown) => {
          if ((error as Error).name !== 'NoSuchKey') throw error
        })
        try {
          return (await found?.Body?.transformToByteArray()) ?? null
        } catch (error) {
          // The client repeats a request only until its response has begun.
          if (attempt === BODY_ATTEMPTS) throw error
        }
      }
    })
  }

  async put(key: string, bytes: Uint8Array): Promise<void> {
    await this.#upload(key, bytes, {}, [])
  }

  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#hasConditions === false)
      return (await this.get(key)) === null && (await this.#upload(key, bytes, {}, []))
    return await this.#upload(key, bytes, { IfNoneMatch: '*' }, [Status.preconditionFailed])
  }

  async *list(folder: string, start = ''): AsyncGenerator<string> {
    const key = folder === '' ? start : `${folder}/${start}`
    let ContinuationToken: string | undefined
    do {
      yield* await this.#call('ListBucket', key, async ({ Bucket, Key: Prefix }, options) => {
        const request = { Bucket, Prefix, Delimiter: '/', ContinuationToken }
        const page = await this.#client.listObjectsV2(request, options)
        ContinuationToken = page.IsTruncated === true ? page.NextContinuationToken : undefined
        const { Contents = [], CommonPrefixes = [] } = page
        return [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map((one) => one.Prefix)]
          .map((name = '') => name.slice(Prefix.length - start.length).replace(/\/.*/, ''))
          .sort()
      })
    } while (ContinuationToken !== undefined)
  }

  async delete(key: string): Promise<void> {
    await this.#call('DeleteObject', key, (place, options) =>
      this.#client.deleteObject(place, options),
    )
  }

  makeFolder(): Promise<void> {
    return Promise.resolve()
  }

  async check(): Promise<string[]> {
    const [key, bytes] = [this.#checkKey, Buffer.from(this.#checkKey)]
    await this.list('', key).next()
    if (this.#hasConditions === null) {
      const denials = [Status.preconditionFailed, Status.notImplemented, Status.badRequest]
      // An object that an interrupted check has left would look like a denial of the condition.
      const isLeft = (await this.get(key)) !== null
      const isMade = !isLeft && (await this.#upload(key, bytes, { IfNoneMatch: '*' }, denials))
      if (!isMade) await this.put(key, bytes)
      this.#hasConditions = (isLeft || isMade) && !(await this.create(key, bytes))
    } else await this.put(key, bytes)
    await this.get(key)
    const notes: string[] = []
    await this.delete(key).catch((error: unknown) => {
      const { message, nextStep } = toMeshError(error)
      notes.push(`Old states cannot be removed from the archive: ${message}. ${nextStep}`)
    })
    if (!this.#hasConditions)
      notes.push(
        `${this.url} does not honour If-None-Match, so two primaries at the same time could overwrite each other's states. Run rdb archive:verify after a forced takeover.`,
      )
    if (this.#isVersioned)
      notes.push(
        `${this.url} has versioning, so the archive's sweeps free no space. Give the bucket a rule that expires noncurrent versions.`,
      )
    return notes
  }

  /** Returns false if the server answers with one of the `denials`. */
  #upload(
    key: string,
    Body: Uint8Array,
    condition: Pick<PutObjectRequest, 'IfNoneMatch'>,
    denials: readonly number[],
  ): Promise<boolean> {
    return this.#call('PutObject', key, async (place, options) => {
      // Object Lock demands a checksum, and this is the one that all servers know.
      const ContentMD5 =
        getFips() === 1 ? undefined : createHash('md5').update(Body).digest('base64')
      try {
        const request = { ...place, ...condition, Body, ContentMD5 }
        const { VersionId = 'null' } = await this.#client.putObject(request, options)
        this.#isVersioned = VersionId !== 'null'
        return true
      } catch (error) {
        if (denials.includes(statusOf(error) ?? 0)) return false
        throw error
      }
    })
  }

  async #renewKeys(): Promise<void> {
    if (performance.now() < this.#keysDueMs) return
    const keys: { readonly expiration?: Date | undefined; readonly $source?: object } =
      await this.#client.config.credentials({ forceRefresh: true })
    const isFromFile =
      keys.expiration === undefined && 'CREDENTIALS_PROFILE' in (keys.$source ?? {})
    this.#keysDueMs = isFromFile ? performance.now() + FILE_KEYS_MS : Infinity
  }

  async #call<Result>(
    permission: Permission,
    key: string,
    send: (place: Place, options: { readonly abortSignal: AbortSignal }) => Promise<Result>,
  ): Promise<Result> {
    const [, Bucket = '', prefix = ''] = BUCKET_URL.exec(this.url) ?? []
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(new Error('it answers too slowly')), CALL_MS)
    const abortSignal = anySignal([this.#signal, late.signal])
    try {
      const place = { Bucket, Key: `${prefix}/${key}`.slice(1) }
      await raceSignal(this.#renewKeys(), abortSignal)
      return await raceSignal(send(place, { abortSignal }), abortSignal)
    } catch (error) {
      this.#signal.throwIfAborted()
      this.#keysDueMs = 0
      throw bucketError(`${this.url}/${key}`, permission, error)
    } finally {
      clearTimeout(timer)
    }
  }
}

function bucketError(url: string, permission: Permission, error: unknown): StoreError {
  const { name, message, code } = error as NodeJS.ErrnoException
  const status = statusOf(error)
  // A refusal may repeat the request with its token, so only its name is passed on.
  const text = `${url} cannot be used: ${status === undefined ? message || code : `${name} (${status}) for s3:${permission}`}`
  if (status === Status.full || /quota|storage ?full|storage cap/i.test(`${name} ${message}`))
    return new StoreError('full', text, 'Give the bucket more room, or lower archiveKeep.')
  return new StoreError(
    REFUSALS.includes(status ?? 0) ? 'refused' : 'failed',
    text,
    name === 'AccessDenied'
      ? 'Allow these keys s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on its objects.'
      : 'Check the bucket, and AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.',
  )
}

function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode
}
