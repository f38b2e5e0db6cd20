/** A client that speaks PostgreSQL's protocol raw, and reports every answer as a line. */
import { connect, type Socket } from 'node:net'
import { client, readServerMessages } from '../../support/postgres-messages.ts'
import { messagesOf, type Request, simple } from './requests.ts'

/**
 * A request without an answer after this time counts as hanging. A node gives up a silent server
 * after 10 s, and a statement that cannot have written then waits 30 s for another one.
 */
export const PATIENCE_MS = 45_000

export const CLOSED = 'connection closed'
export const NO_ANSWER = `no answer within ${PATIENCE_MS / 1000} s`

const CANCEL_CODE = 80877102

/** Splits off the whole messages at the start of the bytes. */
export function splitMessages(bytes: Buffer): { messages: Buffer[]; rest: Buffer } {
  const messages: Buffer[] = []
  let rest = bytes
  while (rest.length >= 5 && rest.length > rest.readInt32BE(1)) {
    const end = 1 + rest.readInt32BE(1)
    messages.push(rest.subarray(0, end))
    rest = rest.subarray(end)
  }
  return { messages, rest }
}

export class Connection {
  /** Notifications arrive at any time, so they are kept apart from the answers. */
  readonly notifications: string[] = []
  /** The latest value of each ParameterStatus. */
  readonly parameters = new Map<string, string>()
  /** The message of the latest error, for reports. */
  lastError = ''
  isInBlock = false
  isClosed = false

  readonly #socket: Socket
  readonly #lines: string[] = []
  #key: Buffer = Buffer.alloc(8)
  #wake = (): void => undefined

  private constructor(port: number) {
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true })
    let unread: Buffer = Buffer.alloc(0)
    this.#socket.on('data', (chunk: Buffer) => {
      const { messages, rest } = splitMessages(Buffer.concat([unread, chunk]))
      unread = rest
      for (const message of messages) this.#receive(message)
      this.#wake()
    })
    this.#socket.on('error', (error) => {
      this.lastError ||= error.message
    })
    this.#socket.on('close', () => {
      this.isClosed = true
      this.#wake()
    })
  }

  /** After a refused login the connection is closed, which its first answer shows. */
  static async open(port: number, database: string, options?: string): Promise<Connection> {
    const connection = new Connection(port)
    const fields = ['user', 'mesh', 'database', database, 'application_name', 'differential']
    if (options !== undefined) fields.push('options', options)
    const startup = Buffer.from(`size\0\x03\0\0${fields.join('\0')}\0\0`)
    startup.writeInt32BE(startup.length)
    connection.#socket.write(startup)
    await connection.answer()
    return connection
  }

  #receive(message: Buffer): void {
    const type = message.toString('latin1', 0, 1)
    const body = message.subarray(5)
    if (type === 'K') {
      this.#key = body
    } else if (type === 'A') {
      const [channel, payload] = body.toString('utf8', 4).split('\0')
      const sender = body.readInt32BE() === this.#key.readInt32BE() ? 'itself' : 'another'
      this.notifications.push(`Notification ${channel} '${payload}' from ${sender}`)
    } else if (type === 'S') {
      const [name = '', value = ''] = body.toString().split('\0')
      this.parameters.set(name, value)
    } else {
      if (type === 'Z') this.isInBlock = body.toString() !== 'I'
      if (type === 'E') this.lastError = /\0M([^\0]*)/.exec(body.toString())?.[1] ?? ''
      this.#lines.push(...readServerMessages(message))
    }
  }

  /** Returns false if the connection closes or patience ends before the condition holds. */
  async until(condition: () => boolean): Promise<boolean> {
    const deadline = AbortSignal.timeout(PATIENCE_MS)
    const wake = (): void => this.#wake()
    deadline.addEventListener('abort', wake)
    while (!condition() && !this.isClosed && !deadline.aborted)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    deadline.removeEventListener('abort', wake)
    return condition()
  }

  get hasAnswer(): boolean {
    return this.#answerLength() > 0
  }

  #answerLength(): number {
    return this.#lines.findIndex((line) => line.startsWith('ReadyForQuery')) + 1
  }

  /** Sends the requests in one write. */
  send(requests: readonly Request[]): void {
    if (!this.isClosed) this.#socket.write(Buffer.concat(requests.flatMap(messagesOf)))
  }

  /** Sends each message in a write of its own, with a pause in which it can arrive alone. */
  async sendApart(requests: readonly Request[]): Promise<void> {
    for (const message of requests.flatMap(messagesOf)) {
      if (!this.isClosed) this.#socket.write(message)
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
  }

  /** The answer to one request. Its last line is ReadyForQuery, `CLOSED` or `NO_ANSWER`. */
  async answer(): Promise<string[]> {
    if (await this.until(() => this.hasAnswer)) return this.#lines.splice(0, this.#answerLength())
    const end = this.isClosed ? CLOSED : NO_ANSWER
    this.drop()
    return [...this.#lines.splice(0), end]
  }

  async query(sql: string): Promise<string[]> {
    this.send([simple(sql)])
    return await this.answer()
  }

  /** For the test's own statements, which must succeed. */
  async rows(sql: string): Promise<string[]> {
    const lines = await this.query(sql)
    if (this.isClosed || lines.some((line) => line.startsWith('ErrorResponse')))
      throw new Error(`${sql}: ${lines.join(', ')}: ${this.lastError}`)
    return lines.flatMap((line) => /^DataRow (.*)/s.exec(line)?.[1] ?? [])
  }

  /** Sends a cancel request, and waits until the receiver closes that connection, as libpq does. */
  async cancel(port: number): Promise<void> {
    const request = Buffer.concat([Buffer.alloc(8), this.#key])
    request.writeInt32BE(request.length)
    request.writeInt32BE(CANCEL_CODE, 4)
    const canceller = new Connection(port)
    canceller.#socket.write(request)
    await canceller.until(() => canceller.isClosed)
    canceller.drop()
  }

  /** Says Terminate first. */
  close(): void {
    if (!this.isClosed) this.#socket.end(client.terminate())
    this.isClosed = true
  }

  /** Closes the socket without a word. */
  drop(): void {
    this.isClosed = true
    this.#socket.destroy()
  }
}

/** Polls, and returns false if patience ends before the condition holds. */
export async function eventually(condition: () => Promise<boolean>): Promise<boolean> {
  const deadlineMs = performance.now() + PATIENCE_MS
  while (!(await condition())) {
    if (performance.now() > deadlineMs) return false
    await new Promise((resolve) => setTimeout(resolve, 3))
  }
  return true
}
