/** An S3 server in memory, on loopback. During the test, the AWS_* variables lead only to it. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { onTestFinished, vi } from 'vitest'

export class MockBucket {
  readonly objects = new Map<string, Buffer>()
  requests = 0
  isVersioned = false
  ignoresConditions = false
  /** Returns the status and code of an error. Listings have the method `LIST`. */
  refusal: (method: string, headers: IncomingMessage['headers']) => false | [number, string] = () =>
    false
  #key = ''
  #keysPath = ''

  async start(folder: string): Promise<void> {
    const server = createServer((request, response) => {
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => chunks.push(chunk))
      request.on('end', () => this.#answer(request, Buffer.concat(chunks), response))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#keysPath = join(folder, 'credentials')
    await this.rotateKey('first')
    for (const name of Object.keys(process.env))
      if (name.startsWith('AWS_')) vi.stubEnv(name, undefined)
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
    vi.stubEnv('AWS_ENDPOINT_URL', `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    vi.stubEnv('AWS_CONFIG_FILE', join(folder, 'none'))
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', this.#keysPath)
    onTestFinished(() => {
      server.close().closeAllConnections()
      vi.unstubAllEnvs()
    })
  }

  async rotateKey(key: string): Promise<void> {
    this.#key = key
    await writeFile(
      this.#keysPath,
      `[default]\naws_access_key_id=${key}\naws_secret_access_key=x\n`,
    )
  }

  #answer(
    { url = '', method = '', headers }: IncomingMessage,
    body: Buffer,
    response: ServerResponse,
  ): ServerResponse {
    this.requests++
    const { objects } = this
    const { pathname, searchParams } = new URL(url, 'http://bucket')
    const name = pathname.split('/').slice(2).join('/')
    const refuse = (status: number, code: string): ServerResponse =>
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    if (headers.authorization?.includes(`=${this.#key}/`) !== true)
      return refuse(403, 'InvalidAccessKeyId')
    const refusal = this.refusal(name === '' ? 'LIST' : method, headers)
    if (refusal) return refuse(...refusal)
    if (name === '') {
      const keys = [...objects.keys()].filter((key) =>
        key.startsWith(searchParams.get('prefix') ?? ''),
      )
      const contents = keys.sort().map((key) => `<Contents><Key>${key}</Key></Contents>`)
      return response.end(`<ListBucketResult>${contents.join('')}</ListBucketResult>`)
    }
    if (method === 'GET')
      return objects.has(name) ? response.end(objects.get(name)) : refuse(404, 'NoSuchKey')
    if ('if-none-match' in headers && objects.has(name) && !this.ignoresConditions)
      return refuse(412, 'PreconditionFailed')
    if (method === 'DELETE') objects.delete(name)
    else objects.set(name, body)
    return response
      .writeHead(200, this.isVersioned ? { 'x-amz-version-id': this.requests } : {})
      .end()
  }
}
