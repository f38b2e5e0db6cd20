/** A TCP relay that can go silent. It keeps back pressure, so a slow client slows its server. */
import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '../../../test/support/processes/free-port.ts'

export class Link {
  readonly port: number
  readonly #listener: Server
  readonly #sockets = new Set<Socket>()
  #silence: Promise<void> = Promise.resolve()

  private constructor(port: number, serverPort: number, responseChunkMs: number) {
    this.port = port
    const options = { noDelay: true, allowHalfOpen: true }
    this.#listener = createServer(options, (client) => {
      const server = connect({ ...options, port: serverPort, host: '127.0.0.1' })
      this.#forward(client, server, 0)
      this.#forward(server, client, responseChunkMs)
    })
  }

  static async start(serverPort: number, responseChunkMs = 0): Promise<Link> {
    const link = new Link(await freePort(), serverPort, responseChunkMs)
    await once(link.#listener.listen(link.port, '127.0.0.1'), 'listening')
    return link
  }

  /** Holds back all bytes and closes, also those of new connections. */
  async silence(forMs: number): Promise<void> {
    this.#silence = delay(forMs)
    await this.#silence
  }

  #forward(from: Socket, to: Socket, delayMs: number): void {
    let passed: Promise<unknown> = Promise.resolve()
    const pass = (action: () => unknown): void => {
      passed = passed.then(() => this.#silence).then(action)
    }
    this.#sockets.add(from)
    from.on('data', (chunk: Buffer) => {
      from.pause()
      if (delayMs > 0) pass(() => delay(delayMs))
      pass(() => to.write(chunk, () => from.resume()))
    })
    from.on('end', () => pass(() => to.end()))
    from.on('error', () => from.destroy())
    from.on('close', () => {
      this.#sockets.delete(from)
      pass(() => to.destroySoon())
    })
  }

  stop(): void {
    this.#listener.close()
    for (const socket of this.#sockets) socket.destroy()
  }
}
