/**
 * The clients of the Patroni lab. Each one repeats one kind of write at one node, and looks for
 * each acknowledged write through the next node. It connects again when a connection closes.
 */
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { CLOSED, Connection, NO_ANSWER } from '../../../test/conformance/differential/connection.ts'
import { type Request, simple } from '../../../test/conformance/differential/requests.ts'
import { database, nodeNames } from '../postgres/deployment.ts'
import { type Event, type Row, type WriteKind, writeKinds } from './events.ts'
import { outcomeOf } from './judge.ts'

/** `log` has no unique index, so that a write that ran twice stays visible. */
export const schema = `
  CREATE TABLE log (id int, part text, port int, inserted timestamptz DEFAULT clock_timestamp());
  CREATE INDEX ON log (id);
  CREATE TABLE accounts AS SELECT node, part, 0 AS balance
    FROM unnest('{${nodeNames.join()}}'::text[]) node, unnest('{debit,credit}'::text[]) part;
  CREATE TABLE probes ()`
export const rowsQuery = `SELECT id, part, port,
  (extract(epoch FROM inserted) * 1000)::float8 AS "insertedMs" FROM log`
export const balanceQuery = 'SELECT sum(balance)::int AS balance FROM accounts'

/** A client pauses for a random time up to this between two writes. */
const pauseMsMax = 300
/**
 * A transfer pauses this long between its halves, and a message after its COMMIT. So almost every
 * change of the primary hits a write that must not go on, and one that must not be sent again.
 */
const exposedMs = 100
/** The cancel request comes before, during or after a statement that sleeps for half of this. */
const cancelMsMax = 40
/** A request may wait for a whole failover, which can exceed the patience of `Connection`. */
const giveUpMs = 60_000

const extended = (text: string): Request => ({ protocol: 'extended', statements: [{ text }] })

/** The requests of one write. The last one commits. */
function requestsOf(kind: WriteKind, id: number, node: string): Request[] {
  const insert = (part: Row['part']): string =>
    `INSERT INTO log SELECT ${id}, '${part}', inet_server_port()`
  const move = (part: Row['part'], amount: number): string =>
    `WITH moved AS (UPDATE accounts SET balance = balance + ${amount} WHERE node = '${node}' AND part = '${part}' RETURNING 1) ${insert(part)} FROM moved`
  switch (kind) {
    case 'simple':
      return [simple(insert('only'))]
    case 'extended':
      return [extended(insert('only'))]
    case 'one-message':
      return [simple(`BEGIN; ${insert('only')}; COMMIT; SELECT pg_sleep(${exposedMs / 1000})`)]
    case 'cancelled':
      return [simple(`${insert('only')} FROM pg_sleep(${cancelMsMax / 2 / 1000})`)]
    case 'transfer': {
      const commit = id % 3 === 0 ? '/* tag */ COMMIT' : 'COMMIT'
      const texts = ['BEGIN', move('debit', -1), move('credit', 1), commit]
      return texts.map(id % 2 === 0 ? simple : extended)
    }
  }
}

export class Load {
  readonly events: Event[] = []
  /** The PostgreSQL port of each node. */
  readonly #ports: ReadonlyMap<string, number>
  /** When each client started its last acknowledged write, by node. */
  readonly #acknowledgedMs = new Map<string, Map<WriteKind, number>>()
  #clients: Array<Promise<void>> = []
  #lastId = 0
  #isStopping = false

  constructor(ports: ReadonlyMap<string, number>) {
    this.#ports = ports
  }

  start(): void {
    this.#clients = [...this.#ports].flatMap(([node, port]) => {
      this.#acknowledgedMs.set(node, new Map())
      return writeKinds.map((client) => this.#run({ node, client }, port))
    })
  }

  /** Whether all clients of a node have had a write acknowledged that started after the time. */
  hasWritten(node: string, sinceMs: number): boolean {
    return writeKinds.every((kind) => (this.#acknowledgedMs.get(node)?.get(kind) ?? 0) >= sinceMs)
  }

  /** Waits for the requests that are under way. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#clients)
  }

  async #run(who: Who, port: number): Promise<void> {
    const ports = [...this.#ports.values()]
    const readerPort = ports[(ports.indexOf(port) + 1) % ports.length] as number
    let writer: Connection | null = null
    let reader: Connection | null = null
    while (!this.#isStopping) {
      await delay(randomInt(pauseMsMax))
      writer = await this.#connected(who, port, writer)
      reader = await this.#connected(who, readerPort, reader)
      if (writer.isClosed) continue
      const id = ++this.#lastId
      const isAcknowledged = await this.#write(who, writer, id)
      if (isAcknowledged && !reader.isClosed) await this.#read(who, reader, id)
    }
    writer?.close()
    reader?.close()
  }

  async #connected(who: Who, port: number, earlier: Connection | null): Promise<Connection> {
    if (earlier?.isClosed === false) return earlier
    const startedMs = Date.now()
    const connection = await Connection.open(port, database)
    const failure = connection.isClosed ? connection.lastError || CLOSED : null
    this.events.push({ type: 'login', ...who, startedMs, endedMs: Date.now(), failure })
    return connection
  }

  /** Resolves with whether the write was acknowledged. */
  async #write(who: Who, connection: Connection, id: number): Promise<boolean> {
    const startedMs = Date.now()
    const requests = requestsOf(who.client, id, who.node)
    const cancelling = who.client === 'cancelled' ? this.#cancel(connection) : null
    const answers: string[][] = []
    let failure: string | null = null
    // Like a careless script, the client goes on after an error inside its block.
    for (const [index, request] of requests.entries()) {
      if (index === requests.length / 2) await delay(exposedMs)
      const answer = await ask(connection, request)
      answers.push(answer)
      failure ??= failureOf(answer, connection)
      if (connection.isClosed || (answers.length === 1 && failure !== null)) break
    }
    if (connection.isInBlock) await ask(connection, simple('ROLLBACK'))
    const endedMs = Date.now()
    await cancelling
    const write = { id, answers, isCommitSent: answers.length === requests.length }
    this.events.push({ type: 'write', ...who, startedMs, endedMs, failure, ...write })
    if (outcomeOf(write) !== 'acknowledged') return false
    this.#acknowledgedMs.get(who.node)?.set(who.client, startedMs)
    return true
  }

  /** Sends the cancel request to any node, as a load balancer would. */
  async #cancel(connection: Connection): Promise<void> {
    const ports = [...this.#ports.values()]
    await delay(randomInt(cancelMsMax))
    await connection.cancel(ports[randomInt(ports.length)] as number)
  }

  async #read(who: Who, connection: Connection, id: number): Promise<void> {
    const startedMs = Date.now()
    const text = `SELECT inet_server_port() FROM log WHERE id = ${id}`
    const answer = await ask(connection, id % 2 === 0 ? simple(text) : extended(text))
    const port = answer.map((line) => /^DataRow (\d+)/.exec(line)?.[1]).find(Boolean)
    this.events.push({
      type: 'read',
      ...who,
      startedMs,
      endedMs: Date.now(),
      failure: failureOf(answer, connection),
      id,
      foundAtPort: port === undefined ? null : Number(port),
    })
  }
}

type Who = Pick<Event, 'node' | 'client'>

async function ask(connection: Connection, request: Request): Promise<string[]> {
  const deadlineMs = performance.now() + giveUpMs
  connection.send([request])
  while (!(await connection.until(() => connection.hasAnswer)) && !connection.isClosed) {
    if (performance.now() < deadlineMs) continue
    connection.drop()
    return [NO_ANSWER]
  }
  return await connection.answer()
}

function failureOf(answer: readonly string[], { lastError }: Connection): string | null {
  const code = answer.map((line) => /^ErrorResponse (.*)/.exec(line)?.[1]).find(Boolean)
  if (code !== undefined) return `${code} ${lastError}`
  return answer.find((line) => line === CLOSED || line === NO_ANSWER) ?? null
}
