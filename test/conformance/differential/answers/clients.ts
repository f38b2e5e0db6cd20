/** The clients of one run of a program, either directly at the primary or through the nodes. */
import type { Cluster } from '../cluster.ts'
import { Connection, eventually } from '../connection.ts'
import { simple } from '../requests.ts'
import { READ_LEFTOVERS } from './features.ts'
import { type Program, sideOf, type Step } from './programs.ts'

/** One connection of the small pool must stay free, or a fixed order of steps could not go on. */
const OPEN_BLOCKS_MAX = 2
const CROWD_SIZE = 4
const REPORTED_SETTINGS = ['application_name', 'TimeZone']

export const ADVISORY_LOCKS = `pg_locks WHERE locktype = 'advisory'
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`

export class Clients {
  readonly #cluster: Cluster
  readonly #database: 'direct' | 'shop'
  readonly #entry: Program['entry']
  readonly #features: Program['features']
  readonly #connections = new Map<number, Connection>()
  /** The message of the latest error of the latest step, for reports. */
  lastError = ''

  constructor(cluster: Cluster, database: 'direct' | 'shop', { entry, features }: Program) {
    this.#cluster = cluster
    this.#database = database
    this.#entry = entry
    this.#features = features
  }

  /** Returns what the clients saw. `expected` says only how many notifications to wait for. */
  async perform(step: Step, expected: readonly string[]): Promise<string[]> {
    this.lastError = ''
    switch (step.kind) {
      case 'send': {
        const connection = await this.#connectionOf(step.client)
        if (this.#database === 'shop' && this.#features.includes('fragments'))
          await connection.sendApart(step.requests)
        else connection.send(step.requests)
        return await this.#readAnswers(connection, step.requests.length)
      }
      case 'cancel':
        return await this.#cancel(step)
      case 'reconnect':
        return await this.#disconnect(step, expected)
      case 'crowd':
        return await this.#crowd()
      case 'replay':
        if (this.#database === 'shop') await this.#cluster.setReplay(step.isRunning)
        return []
      case 'load':
        if (this.#database === 'shop') await this.#cluster.setOverload(step.isOverloaded)
        return []
    }
  }

  #portOf(client: number, atOtherNode = false): number {
    if (this.#database === 'direct') return this.#cluster.serverPort
    const own = sideOf(this.#entry, client)
    const other = own === 'primary' ? 'replica' : 'primary'
    return this.#cluster.nodePorts[atOtherNode ? other : own]
  }

  #open(client: number): Promise<Connection> {
    const isStrong = this.#entry === 'both' && sideOf(this.#entry, client) === 'replica'
    const options = isStrong ? '-c reedbase.consistency=strong' : undefined
    const hasOwn = this.#database === 'shop' && this.#features.includes('session-pool')
    return Connection.open(this.#portOf(client), hasOwn ? 'own_shop' : this.#database, options)
  }

  async #connectionOf(client: number): Promise<Connection> {
    const connection = this.#connections.get(client) ?? (await this.#open(client))
    this.#connections.set(client, connection)
    return connection
  }

  async #readAnswers(connection: Connection, count: number): Promise<string[]> {
    const lines: string[] = []
    for (let index = 0; index < count; index++) lines.push(...(await connection.answer()))
    this.lastError = connection.lastError
    connection.lastError = ''
    const blocks = [...this.#connections.values()].filter(({ isInBlock }) => isInBlock)
    if (blocks.length > OPEN_BLOCKS_MAX) lines.push(...(await connection.query('ROLLBACK')))
    const reported = REPORTED_SETTINGS.map((name) => connection.parameters.get(name))
    return [...lines, `ParameterStatus ${reported.join(', ')}`]
  }

  async #cancel({ client, sql, atOtherNode }: Step & { kind: 'cancel' }): Promise<string[]> {
    const connection = await this.#connectionOf(client)
    if (sql !== null) {
      connection.send([simple(sql)])
      // In a failed block the statement is refused at once.
      await eventually(
        async () => connection.hasAnswer || connection.isClosed || (await this.#isAsleep(sql)),
      )
    }
    await connection.cancel(this.#portOf(client, atOtherNode))
    return await this.#readAnswers(connection, sql === null ? 0 : 1)
  }

  async #isAsleep(sql: string): Promise<boolean> {
    const { shop, replica } = this.#cluster.observers
    const question = `SELECT pid FROM pg_stat_activity
      WHERE wait_event = 'PgSleep' AND datname = '${this.#database}' AND query = '${sql}'`
    return (await Promise.all([shop.rows(question), replica.rows(question)])).flat().length > 0
  }

  async #disconnect(
    { client, isAbrupt }: Step & { kind: 'reconnect' },
    expected: readonly string[],
  ): Promise<string[]> {
    const connection = this.#connections.get(client)
    if (connection === undefined) return []
    // PostgreSQL sends the notifications that are due before it answers the next request.
    const lines = await connection.query('')
    const due = expected.filter((line) => line.startsWith('Notification')).length
    await connection.until(() => connection.notifications.length >= due)
    lines.push(...connection.notifications)
    if (isAbrupt) connection.drop()
    else connection.close()
    this.#connections.delete(client)
    const observer = this.#cluster.observers[this.#database]
    const locks = `SELECT pid FROM ${ADVISORY_LOCKS} AND objid = ${client}`
    const isReleased = await eventually(async () => (await observer.rows(locks)).length === 0)
    return isReleased ? lines : [...lines, 'the lock outlives its client']
  }

  async #crowd(): Promise<string[]> {
    const crowd = await Promise.all(
      Array.from({ length: CROWD_SIZE }, (_, index) => this.#open(index + 1)),
    )
    const answers = await Promise.all(crowd.map((member) => member.query(READ_LEFTOVERS)))
    for (const member of crowd) member.close()
    this.lastError = crowd.find(({ lastError }) => lastError !== '')?.lastError ?? ''
    return answers.flat().filter((line) => !line.startsWith('RowDescription'))
  }

  drop(): void {
    for (const connection of this.#connections.values()) connection.drop()
  }
}
