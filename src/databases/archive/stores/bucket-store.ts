/** Objects in an S3-compatible bucket. AWS's client finds keys and endpoint as its own tools do. */
import type { S3, S3ServiceException } from '@aws-sdk/client-s3'
import { anySignal } from '../../../base/any-signal.ts'
import { unlessAborted } from '../../../base/unless-aborted.ts'
import { archiveError } from '../archive-error.ts'
import { BUCKET_URL } from '../options.ts'
import type { ObjectStore } from './object-store.ts'

const CONNECT_MS = 5_000
const SILENT_MS = 20_000
/** For one object, with the client's retries. */
const CALL_MS = 120_000
const BODY_ATTEMPTS = 3
const PRECONDITION_FAILED = 412

export async function openBucket(url: string, signal: AbortSignal): Promise<ObjectStore> {
  const { S3 } = await import('@aws-sdk/client-s3')
  const { env } = process
  const client = new S3({
    region: env['AWS_REGION'] ?? env['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    followRegionRedirects: true,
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
  readonly #client: S3
  readonly #signal: AbortSignal

  constructor(url: string, client: S3, signal: AbortSignal) {
    this.url = url
    this.#client = client
    this.#signal = signal
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.#call(key, async (place, options) => {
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

  async put(key: string, Body: Uint8Array): Promise<void> {
    await this.#call(key, (place, options) => this.#client.putObject({ ...place, Body }, options))
  }

  create(key: string, Body: Uint8Array): Promise<boolean> {
    return this.#call(key, async (place, options) => {
      try {
        await this.#client.putObject({ ...place, Body, IfNoneMatch: '*' }, options)
        return true
      } catch (error) {
        if (statusOf(error) === PRECONDITION_FAILED) return false
        throw error
      }
    })
  }

  async *list(folder: string, start = ''): AsyncGenerator<string> {
    let ContinuationToken: string | undefined
    do {
      const page = await this.#call(`${folder}/${start}`, ({ Bucket, Key: Prefix }, options) =>
        this.#client.listObjectsV2({ Bucket, Prefix, Delimiter: '/', ContinuationToken }, options),
      )
      for (const { Key = '' } of page.Contents ?? []) yield Key.slice(Key.lastIndexOf('/') + 1)
      ContinuationToken = page.IsTruncated === true ? page.NextContinuationToken : undefined
    } while (ContinuationToken !== undefined)
  }

  async delete(key: string): Promise<void> {
    await this.#call(key, (place, options) => this.#client.deleteObject(place, options))
  }

  async #call<Result>(
    key: string,
    send: (place: Place, options: { readonly abortSignal: AbortSignal }) => Promise<Result>,
  ): Promise<Result> {
    const [, Bucket = '', prefix = ''] = BUCKET_URL.exec(this.url) ?? []
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(new Error('it answers too slowly')), CALL_MS)
    const abortSignal = anySignal([this.#signal, late.signal])
    try {
      const place = { Bucket, Key: `${prefix}/${key}`.slice(1) }
      return await unlessAborted(send(place, { abortSignal }), abortSignal)
    } catch (error) {
      this.#signal.throwIfAborted()
      // A refusal may repeat the request with its token, so only its name is passed on.
      const { name, message, code } = error as NodeJS.ErrnoException
      const status = statusOf(error)
      throw archiveError(
        `${this.url}/${key} cannot be used: ${status === undefined ? message || code : `${name} (${status})`}`,
        'Check the bucket, and AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.',
      )
    } finally {
      clearTimeout(timer)
    }
  }
}

function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode
}
