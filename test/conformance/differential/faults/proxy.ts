/** A proxy between a node and its server that breaks a connection between two messages. */
import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { freePort } from '../../../support/processes/free-port.ts'
import { splitMessages } from '../connection.ts'

export const FAULT_KINDS = {
  close: 'the connection is closed',
  reset: 'the connection is reset',
  late: 'the node loses the connection, and the server gets the rest a moment later',
  stall: 'the connection stalls for a moment',
  silence: 'all connections to the server stall until the client gets an error',
}

export type Direction = 'to the server' | 'from the server'

export interface Fault {
  readonly kind: keyof typeof FAULT_KINDS
  readonly direction: Direction
  /** The number of messages that pass in this direction before the fault. */
  readonly after: number
}

const MOMENT_MS = 20

interface Link {
  readonly node: Socket
  readonly server: Socket
  readonly serverClosed: Promise<unknown>
  /** Writes that wait for the end of a stall; null while messages pass. */
  held: Array<() => void> | null
}

interface Plan {
  readonly fault: Fault
  readonly texts: readonly string[]
  /** Only connections that have carried one of the texts count; others watch the server. */
  readonly links: Set<Link>
  passed: number
  struck: { readonly before: string; readonly over: Promise<unknown> } | null
}

export class FaultProxy {
  readonly port: number
  readonly #listener: Server
  readonly #links = new Set<Link>()
  #plan: Plan | null = null
  #isSilent = false

  private constructor(port: number, serverPort: number) {
    this.port = port
    this.#listener = createServer({ noDelay: true }, (node) => this.#accept(node, serverPort))
  }

  static async start(serverPort: number): Promise<FaultProxy> {
    const proxy = new FaultProxy(await freePort(), serverPort)
    await once(proxy.#listener.listen(proxy.port, '127.0.0.1'), 'listening')
    return proxy
  }

  /** Counting starts when the node sends one of the statement texts. */
  arm(fault: Fault, texts: readonly string[]): void {
    this.#plan = { fault, texts, links: new Set(), passed: 0, struck: null }
  }

  /**
   * Ends the fault, and waits until the server has run what it got over a broken connection.
   * Returns the message that the fault came before, or null if there were too few messages.
   */
  async disarm(): Promise<string | null> {
    const struck = this.#plan?.struck
    this.#plan = null
    this.endSilence()
    await struck?.over
    return struck?.before ?? null
  }

  endSilence(): void {
    if (this.#isSilent) for (const link of this.#links) release(link)
    this.#isSilent = false
  }

  #accept(node: Socket, serverPort: number): void {
    const server = connect({ port: serverPort, host: '127.0.0.1', noDelay: true })
    const serverClosed = new Promise((resolve) => server.once('close', resolve))
    const link: Link = { node, server, serverClosed, held: this.#isSilent ? [] : null }
    this.#links.add(link)
    for (const socket of [node, server]) socket.on('error', () => socket.destroy())
    node.on('close', () => pass(link, () => server.end()))
    server.on('close', () =>
      pass(link, () => {
        node.end()
        this.#links.delete(link)
      }),
    )
    this.#forward(link, 'to the server')
    this.#forward(link, 'from the server')
  }

  #forward(link: Link, direction: Direction): void {
    const isToServer = direction === 'to the server'
    const [from, to] = isToServer ? [link.node, link.server] : [link.server, link.node]
    const write = (messages: readonly Buffer[]): void =>
      pass(link, () => {
        if (to.writable) to.write(Buffer.concat(messages))
      })
    let unread: Buffer = Buffer.alloc(0)
    from.on('data', (chunk: Buffer) => {
      // Packets before the login have no type, and begin with the high byte of their length.
      if (unread.length === 0 && chunk[0] === 0) return write([chunk])
      const { messages, rest } = splitMessages(Buffer.concat([unread, chunk]))
      unread = rest
      const plan = this.#plan
      if (plan === null || plan.struck !== null) return write(messages)
      if (isToServer && plan.texts.some((text) => messages.some((one) => one.includes(text))))
        plan.links.add(link)
      if (!plan.links.has(link) || plan.fault.direction !== direction) return write(messages)
      const count = plan.fault.after - plan.passed
      plan.passed += messages.length
      write(messages.slice(0, count))
      const next = messages[count]
      if (next === undefined) return
      plan.struck = { before: describeMessage(next), over: this.#strike(link, plan.fault.kind) }
      write(messages.slice(count))
    })
  }

  /** Takes effect before its first `await`. */
  async #strike(link: Link, kind: Fault['kind']): Promise<void> {
    if (kind === 'silence') {
      this.#isSilent = true
      for (const each of this.#links) each.held ??= []
      return
    }
    if (kind === 'reset') link.node.resetAndDestroy()
    else if (kind !== 'stall') link.node.end()
    if (kind === 'late' || kind === 'stall') {
      link.held = []
      await new Promise((resolve) => setTimeout(resolve, MOMENT_MS))
      release(link)
    }
    if (kind === 'stall') return
    link.server.end()
    await link.serverClosed
  }

  stop(): void {
    this.#listener.close()
    for (const { node, server } of this.#links) {
      node.destroy()
      server.destroy()
    }
  }
}

function pass(link: Link, action: () => void): void {
  if (link.held === null) action()
  else link.held.push(action)
}

function release(link: Link): void {
  const held = link.held ?? []
  link.held = null
  for (const action of held) action()
}

function describeMessage(message: Buffer): string {
  const text = message.toString('latin1', 5, 65).replaceAll(/[^ -~]+/g, ' ')
  return `${message.toString('latin1', 0, 1)} ${text.trim()}`.trim()
}
