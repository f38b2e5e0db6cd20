/** The third form: a transaction begins at the replica, and still answers as at the primary. */
import { setTimeout as delay } from 'node:timers/promises'
import { differ } from '../answers/compare.ts'
import type { Cluster } from '../cluster.ts'
import { Connection } from '../connection.ts'
import type { Finding } from '../finding.ts'
import { describeRequest } from '../requests.ts'
import type { Play, Step } from './plays.ts'
import { READ_DESK, RESET_DESK } from './schema.ts'

/** A node may avoid a replica that has just lagged, so a play that stayed is tried again. */
const RETRIES_MS = [50, 200, 1000, 2000]
const STAYED = 'the transaction did not run at the replica'
const OTHER_WRITE = 'INSERT INTO news VALUES (1)'
/** Matches values of now(), and what the table `clock_bits` shows of them. */
const TIME = /2\d{3}-\d\d-\d\d [\d:.]+|microseconds \d+/g

export async function checkTransactions(cluster: Cluster, play: Play): Promise<Finding | null> {
  const direct = await new Run(cluster, play, 'directly').perform()
  let finding = await compare(cluster, play, direct)
  for (const retryMs of RETRIES_MS) {
    if (finding?.kind !== STAYED) break
    await delay(retryMs)
    finding = await compare(cluster, play, direct)
  }
  return finding
}

async function compare(cluster: Cluster, play: Play, direct: Run): Promise<Finding | null> {
  const relayed = await new Run(cluster, play, 'through the node').perform()
  const finding = (kind: string, lastStep: number, details: readonly string[]): Finding => {
    const lines = [play.title, ...play.steps.slice(0, lastStep + 1).map(describeStep), ...details]
    return { kind, report: lines.map((line) => `  ${line}`).join('\n') }
  }
  await cluster.restoreReplica()
  const ended = await cluster.replaceEndedNodes()
  if (ended !== null) return finding('a node ended', Infinity, [ended])
  for (const [index, expected] of direct.answers.entries()) {
    const difference = differ(expected, relayed.answers[index] ?? [])
    if (difference === null) continue
    const error = relayed.errors[index] ? [`last error:    ${relayed.errors[index]}`] : []
    return finding(difference.kind, index, [...difference.details, ...error])
  }
  return relayed.stayedAt === null ? null : finding(STAYED, relayed.stayedAt, ['but it is not'])
}

function describeStep(step: Step): string {
  if ('event' in step) return `(${step.event})`
  return step.requests.map(describeRequest).join('\n    pipelined: ')
}

class Run {
  /** The answers to each step, and then the final tables. */
  readonly answers: string[][] = []
  /** The message of the latest error after each step. */
  readonly errors: string[] = []
  /** The first step that did not find the transaction at the replica. */
  stayedAt: number | null = null

  readonly #cluster: Cluster
  readonly #play: Play
  readonly #isDirect: boolean
  readonly #observer: Connection
  #times: string[] = []

  constructor(cluster: Cluster, play: Play, way: 'directly' | 'through the node') {
    this.#cluster = cluster
    this.#play = play
    this.#isDirect = way === 'directly'
    this.#observer = cluster.observers[play.database ?? 'desk']
  }

  async perform(): Promise<this> {
    await this.#observer.rows(RESET_DESK)
    if (!this.#isDirect) {
      await this.#cluster.setOverload(true)
      await this.#cluster.untilReplayed()
    }
    const connection = await this.#connect(this.#play.options)
    try {
      for (const step of this.#play.steps) {
        this.answers.push(await this.#performStep(connection, step))
        this.errors.push(connection.lastError)
      }
    } finally {
      connection.close()
    }
    this.answers.push((await this.#observer.rows(READ_DESK)).map((row) => `final tables ${row}`))
    return this
  }

  #connect(options?: string): Promise<Connection> {
    const { entry, database = 'desk' } = this.#play
    const port = this.#isDirect ? this.#cluster.serverPort : this.#cluster.nodePorts[entry]
    return Connection.open(port, database, options)
  }

  async #performStep(connection: Connection, step: Step): Promise<string[]> {
    if ('requests' in step) {
      connection.send(step.requests)
      const lines: string[] = []
      for (let left = step.requests.length; left > 0; left--)
        lines.push(...(await connection.answer()).map((line) => this.#numberTimes(line)))
      return [...lines, `ParameterStatus ${connection.parameters.get('TimeZone')}`]
    }
    switch (step.event) {
      case 'another client commits directly at the primary':
        return await this.#observer.rows(OTHER_WRITE)
      case 'another client commits through the node': {
        const other = await this.#connect()
        return await other.query(OTHER_WRITE).finally(() => other.close())
      }
      case 'the transaction is at the replica':
        if (!this.#isDirect && !(await this.#isAtReplica())) this.stayedAt ??= this.answers.length
        return []
      case 'the replica pauses its replay':
        if (!this.#isDirect) await this.#cluster.setReplay(false)
        return []
      case 'the replica crashes':
      case 'the replica shuts down':
        if (!this.#isDirect && this.stayedAt === null)
          await this.#cluster.stopReplica(
            step.event === 'the replica crashes' ? 'immediate' : 'fast',
          )
        return []
    }
  }

  /** Asks the replica itself: a transaction that has read `items` there still has its lock. */
  async #isAtReplica(): Promise<boolean> {
    const [table] = await this.#observer.rows("SELECT 'items'::regclass::oid")
    const locks = `SELECT pid FROM pg_locks WHERE relation = ${table} AND mode = 'AccessShareLock'`
    return (await this.#cluster.observers.replica.rows(locks)).length > 0
  }

  /** Numbers the distinct times of a transaction, so that a second now() is a difference. */
  #numberTimes(line: string): string {
    if (line === 'CommandComplete COMMIT' || line === 'ReadyForQuery I') this.#times = []
    return line.replaceAll(TIME, (time) => {
      if (!this.#times.includes(time)) this.#times.push(time)
      return `time ${this.#times.indexOf(time) + 1}`
    })
  }
}
