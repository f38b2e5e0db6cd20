/** A client's connection, which sends one batch at a time and collects the answer. */
import { client, readServerMessages } from '../../../support/postgres-messages.ts'
import type { startNode } from './node.ts'
import type { Batch, Login } from './programs.ts'

export interface Answer {
  /** The value of each statement that has succeeded; empty if it has none. */
  readonly values: string[]
  error: { readonly code: string; readonly message: string } | null
  isWarned: boolean
  isComplete: boolean
}

const unanswered = (): Answer => ({ values: [], error: null, isWarned: false, isComplete: false })

export class Client {
  readonly #session
  /** The name of each prepared text. */
  #prepared = new Map<string, string>()
  #names = 0
  #value = ''
  answer = unanswered()
  isInBlock = false
  hasEnded = false

  /** The first answer is that of the login. */
  constructor(node: Awaited<ReturnType<typeof startNode>>, login: Login) {
    this.#session = node.connect(login, {
      write: (messages) => (this.#receive(messages), true),
      setReading: () => undefined,
      end: (messages = Buffer.alloc(0)) => {
        this.#receive(messages)
        this.hasEnded = this.answer.isComplete = true
        queueMicrotask(() => this.close())
      },
    })
    const { answer } = this
    void this.#session.begin().then(
      () => (answer.isComplete = true),
      (error: unknown) => {
        answer.error = { code: '08006', message: String(error) }
        answer.isComplete = true
        this.close()
      },
    )
  }

  send(texts: readonly string[], protocol: Batch['protocol']) {
    this.answer = unanswered()
    if (protocol === 'simple') return this.#session.receive(client.query(texts.join('; ')))
    const messages = texts.flatMap((sql) => {
      const known = protocol === 'prepared' ? this.#prepared.get(sql) : undefined
      const statement = known ?? (protocol === 'prepared' ? `s${++this.#names}` : '')
      if (statement !== '') this.#prepared.set(sql, statement)
      const parse = known === undefined ? [client.parse(sql, statement)] : []
      return [...parse, client.bind({ statement }), client.execute()]
    })
    this.#session.receive(Buffer.concat([...messages, client.sync()]))
  }

  close() {
    this.hasEnded = true
    this.#session.close()
  }

  #receive(messages: Buffer) {
    const { answer } = this
    for (const line of readServerMessages(messages)) {
      const [type, word = ''] = line.split(' ')
      if (type === 'DataRow') this.#value = line.slice('DataRow '.length)
      else if (type === 'CommandComplete') {
        answer.values.push(this.#value)
        this.#value = ''
      } else if (type === 'NoticeResponse') answer.isWarned ||= word === '01000'
      else if (type === 'ErrorResponse') {
        const [, message = ''] = /\0M([^\0]*)/.exec(messages.toString()) ?? []
        answer.error ??= { code: word === '58000' ? 'ERR_WRITE_LOST' : word, message }
        // The error may have come before a Parse.
        this.#prepared = new Map()
      } else if (type === 'ReadyForQuery') {
        this.isInBlock = word !== 'I'
        answer.isComplete = true
      }
    }
  }
}
