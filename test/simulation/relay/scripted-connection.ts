/** A PostgreSQL backend with one table, which handles one message at a time when it is told to. */
import { CODE_QUERY, VERSION_QUERY } from '../../../src/engines/postgres/statements/stored-code.ts'
import { ServerMessages } from '../../../src/postgres-protocol/wire/server-messages.ts'

/** The committed rows, in order, of which a replica sees only the first. */
export interface Table {
  readonly isReplica: boolean
  readonly rows: number[]
  readonly visible: number
}

export class Failure extends Error {
  readonly code: string

  constructor(code: string, message = 'failed') {
    super(message)
    this.code = code
  }
}

export const hex = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('hex')

export class ScriptedConnection {
  readonly #table: Table
  readonly input: Buffer[] = []
  /** The answers that are on their way to the relay. */
  readonly output: Buffer[] = []
  readonly #reply = new ServerMessages()
  readonly #statements = new Map<string, string>()
  readonly #portals = new Map<string, string>()
  #status: 'I' | 'T' | 'E' = 'I'
  #isSkipping = false
  #settings: Record<string, string> = {}
  #open = { settings: this.#settings, rows: [] as number[] }
  /** Fails the next reset, or the next read at a replica. */
  refuses = false
  /** Fails the next read or write that the server has got already. */
  isCancelled = false
  /** Whether it has handled a Terminate. */
  hasExited = false
  /** State that cannot move to another connection. */
  protected pin: string | null = null

  constructor(table: Table) {
    this.#table = table
  }

  get isIdle() {
    return !this.hasExited && this.#status === 'I' && this.input.length + this.output.length === 0
  }

  /** The SQL that the next message runs; empty if it runs none. */
  protected get nextSql() {
    const [message] = this.input
    const [type, [first = '']] = [message?.[0], message?.toString('utf8', 5).split('\0') ?? []]
    if (this.#isSkipping || type === undefined) return ''
    return { Q: first, E: this.#portals.get(first) }[String.fromCharCode(type)] ?? ''
  }

  receive(messages: Buffer) {
    for (let at = 0; at < messages.length;)
      this.input.push(Buffer.from(messages.subarray(at, (at += 1 + messages.readInt32BE(at + 1)))))
  }

  discard() {
    this.#open.settings = this.#settings = {}
    this.#statements.clear()
    this.pin = null
  }

  /** Handles the next message, and returns it as a line. */
  step() {
    const message = this.input.shift() as Buffer
    const type = message.toString('latin1', 0, 1)
    const [first = '', second = ''] = message.toString('utf8', 5).split('\0')
    this.hasExited ||= type === 'X'
    const isSkipped = this.hasExited || (this.#isSkipping && type !== 'S')
    if (!isSkipped) this.#answer(type, first, second)
    if (this.input.length === 0) this.isCancelled = false
    return `${type} ${first} ${second}`.trim().slice(0, 90)
  }

  #answer(type: string, first: string, second: string) {
    try {
      this.#handle(type, first, second)
    } catch (error) {
      if (!(error instanceof Failure)) throw error
      this.#reply.error({ S: 'ERROR', V: 'ERROR', C: error.code, M: error.message })
      this.end(false)
      if (this.#status === 'T') this.#status = 'E'
      this.#isSkipping = true
    }
    if (type === 'Q' || type === 'S') {
      if (this.#status === 'I') this.end(true)
      this.#isSkipping = false
      this.#reply.readyForQuery(this.#status)
    }
    if (!'QSH'.includes(type) && !this.#isSkipping) return
    const answer = Buffer.from(this.#reply.take())
    if (answer.length > 0) this.output.push(answer)
  }

  #handle(type: string, first: string, second: string) {
    const reply = this.#reply
    const find = (names: Map<string, string>, name: string) => {
      if (names.has(name)) return names.get(name) as string
      throw new Failure(names === this.#portals ? '34000' : '26000', `"${name}" does not exist`)
    }
    const names = first[0] === 'S' ? this.#statements : this.#portals
    if (type === 'Q') {
      this.#statements.delete('')
      const isOwn = first === CODE_QUERY || first.startsWith('DO ')
      for (const sql of isOwn ? [first] : first.split(';')) this.#run(sql.trim())
    } else if (type === 'P') {
      if (first !== '' && this.#statements.has(first)) throw new Failure('42P05')
      this.#statements.set(first, second)
      reply.signal('1')
    } else if (type === 'B') {
      this.#portals.set(first, find(this.#statements, second))
      reply.signal('2')
    } else if (type === 'D') {
      find(names, first.slice(1))
      if (names === this.#statements) reply.parameterDescription([])
      reply.signal('n')
    } else if (type === 'C') {
      names.delete(first.slice(1))
      reply.signal('3')
    } else if (type === 'E') this.#run(find(this.#portals, first).trim())
  }

  #run(text: string) {
    const sql = text.replace(/^\/\*.*?\*\/ /, '')
    if (sql === '') return void this.#reply.signal('I')
    if (this.#status === 'E' && !/^(COMMIT|ROLLBACK)/.test(sql)) throw new Failure('25P02')
    const value = this.select(sql)
    if (value !== undefined) this.#reply.dataRow([value])
    this.#reply.commandComplete(value === undefined ? this.command(sql) : 'SELECT 1')
  }

  protected select(sql: string): string | undefined {
    const { settings } = this.#open
    if (sql === CODE_QUERY) return hex(['code', []])
    if (sql === VERSION_QUERY) return 'code'
    if (sql.includes('WITH listed')) {
      const prepared = [...this.#statements.keys()].map((one) => Buffer.from(one).toString('hex'))
      return hex({ version: 'code', settings, prepared, pin: this.pin, lastValue: null })
    }
    if (sql.includes('lastval')) return 'code '
    if (sql.includes('transaction_isolation')) return 'read committed'
    if (sql.includes('stands in for one')) throw new Failure('22P02')
    if (sql.includes('RAISE')) throw new Failure(/ERRCODE = E'(\w+)/.exec(sql)?.[1] ?? '')
    const [, name, value = '', isLocal] = /set_config\(E?'(.*)', E?'(.*)', (\w+)/.exec(sql) ?? []
    if (isLocal === 'false') this.#open.settings = { ...settings, [name as string]: value }
    if (name !== undefined) return value
    if (!sql.endsWith('FROM t')) return /^SELECT E'(.*)'::/.exec(sql)?.[1]
    this.#interrupt(this.#table.isReplica)
    return `${this.#table.visible} ${settings['app.tenant'] ?? ''}`
  }

  protected command(sql: string): string {
    const [word = ''] = sql.split(' ')
    const [, name, value = ''] = /^SET ([\w.]+) = '(.*)'/.exec(sql) ?? []
    if (name !== undefined) this.#open.settings = { ...this.#open.settings, [name]: value }
    else if (sql === 'RESET ALL') this.#open.settings = {}
    else if (word === 'BEGIN') this.#status = 'T'
    else if (word === 'COMMIT' || word === 'ROLLBACK') {
      const tag = this.#status === 'E' ? 'ROLLBACK' : word
      this.end(tag === 'COMMIT')
      this.#status = 'I'
      return tag
    } else if (word === 'DISCARD') {
      this.#interrupt(true)
      this.discard()
      return sql
    } else if (word === 'INSERT') {
      if (this.#table.isReplica) throw new Failure('25006')
      this.#interrupt(false)
      this.#open.rows.push(Number(/\d+/.exec(sql)))
    } else if (word !== 'SET') throw new Error(`the script has no answer to ${sql}`)
    return word
  }

  #interrupt(mayRefuse: boolean) {
    const code = this.isCancelled ? '57014' : mayRefuse && this.refuses ? '40001' : null
    if (code === null) return
    this.isCancelled = this.refuses = false
    throw new Failure(code)
  }

  protected end(isCommit: boolean) {
    if (isCommit) this.#settings = this.#open.settings
    if (isCommit) this.#table.rows.push(...this.#open.rows)
    this.#open = { settings: this.#settings, rows: [] }
  }
}
