/** Requests to one etcd server: JSON over HTTP, with connections that stay open. */
import type { HostPort } from '../../base/options/values.ts'
import type { Agent, IncomingMessage } from 'node:http'
import type { Agent as HttpsAgent } from 'node:https'
import { KeptAddresses } from '../../base/net/kept-addresses.ts'
import { systemClock } from '../../base/time/system-clock.ts'
import { EtcdRefusal, grpcCode } from './errors.ts'
import type { EtcdTarget } from './target.ts'
import { readTlsFiles, tlsProblemOf } from './tls.ts'

const http = process.getBuiltinModule('node:http')
const https = process.getBuiltinModule('node:https')
const connectionsMax = 16
const answerBytesMax = 64 << 20
/** Paths of the gateway: since etcd 3.4, in etcd 3.3, and in etcd 3.1 and 3.2. */
const gatewayPaths = ['v3', 'v3beta', 'v3alpha'] as const

export interface EtcdAnswer {
  readonly status: number
  readonly text: string
}

export interface EtcdPost {
  readonly host: HostPort
  /** Path of the call in the gateway, such as `kv/txn`. */
  readonly path: string
  readonly body: string
  readonly headers: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

export class EtcdHttp {
  readonly #target: EtcdTarget
  readonly #agent: Agent
  readonly #addresses = new KeptAddresses(systemClock)
  /** The path at which each server was found to have its gateway. */
  readonly #gatewayPaths = new Map<HostPort, string>()

  private constructor(target: EtcdTarget) {
    const options = { keepAlive: true, maxSockets: connectionsMax, noDelay: true }
    this.#target = target
    this.#agent = target.isEncrypted ? new https.Agent(options) : new http.Agent(options)
  }

  /** @throws MeshError ERR_NO_COORDINATION if a TLS file cannot be used */
  static async open(target: EtcdTarget): Promise<EtcdHttp> {
    const opened = new EtcdHttp(target)
    await opened.#readTlsFiles()
    return opened
  }

  async post(post: EtcdPost): Promise<EtcdAnswer> {
    const response = await this.open(post)
    const chunks: Buffer[] = []
    let bytes = 0
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length
      if (bytes > answerBytesMax)
        throw new Error(`the answer is longer than ${answerBytesMax} bytes`)
      chunks.push(chunk)
    }
    return { status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() }
  }

  /**
   * Resolves once the response headers arrive. Aborting the signal also ends the body.
   * @throws EtcdRefusal if the server has no JSON gateway, or not this call
   */
  async open(post: EtcdPost): Promise<IncomingMessage> {
    const known = this.#gatewayPaths.get(post.host) ?? gatewayPaths[0]
    for (const gatewayPath of new Set([known, ...gatewayPaths])) {
      const response = await this.#send(gatewayPath, post)
      if (!isMissing(response)) {
        this.#gatewayPaths.set(post.host, gatewayPath)
        return response
      }
      response.resume()
    }
    throw new EtcdRefusal(grpcCode.precondition, 'it has no JSON gateway')
  }

  async #send(gatewayPath: string, post: EtcdPost): Promise<IncomingMessage> {
    try {
      return await this.#request(gatewayPath, post)
    } catch (error) {
      // The files may have been renewed. The next try uses them.
      if (tlsProblemOf(error, this.#target) !== null) await this.#readTlsFiles()
      throw error
    }
  }

  /** Sets the TLS files for connections that open from now on. */
  async #readTlsFiles(): Promise<void> {
    if (this.#target.isEncrypted)
      Object.assign((this.#agent as HttpsAgent).options, await readTlsFiles(this.#target))
  }

  async #request(
    gatewayPath: string,
    { host: { host, port }, path, body, headers, signal }: EtcdPost,
  ): Promise<IncomingMessage> {
    const { request: send } = this.#target.isEncrypted ? https : http
    return await new Promise((resolve, reject) => {
      const request = send({
        agent: this.#agent,
        host,
        port,
        lookup: this.#addresses.lookup,
        path: `/${gatewayPath}/${path}`,
        method: 'POST',
        headers: {
          'content-type': 'application/json',
          'content-length': Buffer.byteLength(body),
          ...headers,
        },
        signal,
      })
      request.once('response', resolve)
      request.on('error', (error) => {
        if (!request.reusedSocket) this.#addresses.handleFailedConnection(host)
        reject(error)
      })
      request.end(body)
    })
  }

  close(): void {
    this.#agent.destroy()
    this.#addresses.stop()
  }
}

/** Reports whether the path is unknown: etcd then answers in plain text instead of JSON. */
function isMissing({ statusCode, headers }: IncomingMessage): boolean {
  return statusCode === 404 && headers['content-type']?.includes('json') !== true
}
