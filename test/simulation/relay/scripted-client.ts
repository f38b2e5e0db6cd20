/** A client that sends batches, and holds each answer to what earlier answers have told it. */
import { client, readServerMessages } from '../../support/postgres-messages.ts'

/**
 * Statements, separated by semicolons. A prefix chooses the protocol: none for a simple query, `?`
 * for unnamed statements, `name?` for a named one, `name!` to prepare that without a run, and `=`
 * to run the last unnamed one again. After ` &` the next batch follows without a wait, and ` …`
 * ends a batch with a Flush in place of its Sync. ` fails` allows an error.
 */
export type Batch = string

interface Sent {
  readonly statements: string[]
  readonly name: string | undefined
  /** The commits at the primary when it was sent. */
  readonly commits: number
  readonly mayFail: boolean
}

const LEVEL = 'reedbase.consistency'

export class ScriptedClient {
  readonly #batches: Batch[]
  readonly #rows: number[]
  readonly #complain: (fault: string) => void
  readonly #sent: Sent[] = []
  readonly #prepared = new Set<string>()
  #isPipelining = false
  #settings: Record<string, string> = {}
  #open = { settings: this.#settings, localLevel: '', rows: [] as number[] }
  /** The commits up to this client's last. */
  #ownCommits = 0
  /** The writes of which the client was told that they have failed. */
  readonly undone: number[] = []
  readonly errors: string[] = []
  hasEnded = false

  constructor(batches: Batch[], rows: number[], complain: (fault: string) => void) {
    this.#batches = [...batches]
    this.#rows = rows
    this.#complain = complain
  }

  get isDone() {
    return this.hasEnded || this.#batches.length + this.#sent.length === 0
  }

  get maySend() {
    return (
      !this.isDone && this.#batches.length > 0 && (this.#sent.length === 0 || this.#isPipelining)
    )
  }

  /** The batches that it has sent and whose answers it still waits for. */
  get unanswered() {
    return this.#sent.length
  }

  sendNoMore() {
    this.#batches.length = 0
  }

  next(): { batch: Batch; messages: Buffer } {
    const batch = this.#batches.shift() as Batch
    const [, name, mode, sql = '', end] =
      /^(?:(\w*)([?!=]) )?(.*?)( &| fails| …)?$/.exec(batch) ?? []
    const statements = mode === '!' ? [] : sql.split('; ')
    this.#isPipelining = end === ' &'
    this.#sent.push({ statements, name, commits: this.#rows.length, mayFail: end === ' fails' })
    if (name === undefined) return { batch, messages: client.query(sql) }
    const messages = sql
      .split('; ')
      .flatMap((one) => [
        ...(this.#prepared.has(name) || mode === '=' ? [] : [client.parse(one, name)]),
        ...(mode === '!' ? [] : [client.bind({ statement: name }), client.execute()]),
      ])
    const last = end === ' …' ? [client.describeStatement(name), client.flush()] : [client.sync()]
    return { batch, messages: Buffer.concat([...messages, ...last]) }
  }

  receive(messages: Buffer): string[] {
    return this.handleLines(readServerMessages(messages))
  }

  handleLines(lines: string[]): string[] {
    for (const line of lines) {
      const [type, ...words] = line.split(' ')
      const [word = ''] = words
      const [sent] = this.#sent
      if (sent === undefined) {
        if (!this.hasEnded) this.#complain(`${line} answers no batch`)
      } else if (type === 'ParseComplete' && sent.name) this.#prepared.add(sent.name)
      else if (type === 'DataRow') this.#checkRow(sent, words)
      else if (type === 'CommandComplete') this.#complete(sent.statements.shift(), word)
      else if (type === 'ErrorResponse') this.#fail(sent, word)
      else if (type === 'ReadyForQuery') {
        if (sent.statements.length > 0) this.#complain(`no answer to ${sent.statements[0]}`)
        if (word === 'I') this.#end('commit')
        this.#sent.shift()
      }
    }
    return lines
  }

  #checkRow({ statements: [sql = ''], commits }: Sent, [value, tenant]: string[]) {
    const { settings, localLevel } = this.#open
    const level = /consistency=(\w+)/.exec(sql)?.[1] ?? (localLevel || (settings[LEVEL] ?? ''))
    if (sql.startsWith('SHOW') && value !== level) this.#complain(`SHOW says ${value} for ${level}`)
    if (!sql.endsWith('FROM t')) return
    if (tenant !== (settings['app.tenant'] ?? '')) this.#complain(`a read as tenant "${tenant}"`)
    if (Number(value) < (level === 'strong' || level === '' ? commits : this.#ownCommits))
      this.#complain(`old rows at the level "${level}"`)
  }

  #complete(sql: string | undefined, tag: string) {
    if (sql === undefined) return this.#complain(`${tag} answers no statement`)
    const open = this.#open
    const [, name, value = ''] = /(\w+\.\w+)(?: =|',) '(\w*)'/.exec(sql) ?? []
    if (/LOCAL|true/.test(sql)) open.localLevel = value
    else if (name !== undefined) open.settings = { ...open.settings, [name]: value }
    else if (tag === 'RESET') open.settings = {}
    else if (tag === 'INSERT') open.rows.push(Number(/\d+/.exec(sql)))
    else if (tag === 'COMMIT') this.#end('commit')
    else if (tag === 'ROLLBACK') this.#end('rollback')
  }

  #fail(sent: Sent, code: string) {
    if (!sent.mayFail) this.errors.push(code)
    for (const sql of sent.statements.splice(0))
      if (sql.startsWith('INSERT')) this.#open.rows.push(Number(/\d+/.exec(sql)))
    this.#end(code === '08007' || code === '57P01' ? 'unknown' : 'rollback')
  }

  #end(outcome: 'commit' | 'rollback' | 'unknown') {
    const { settings, rows } = this.#open
    if (outcome === 'rollback') this.undone.push(...rows)
    if (outcome === 'commit') {
      this.#settings = settings
      for (const row of rows) {
        this.#ownCommits = this.#rows.indexOf(row) + 1
        if (this.#ownCommits === 0) this.#complain('a committed write is missing')
      }
    }
    this.#open = { settings: this.#settings, localLevel: '', rows: [] }
  }
}
