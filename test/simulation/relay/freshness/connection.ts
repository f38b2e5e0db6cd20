/** A scripted connection that also knows stored functions, snapshots, locks and the log. */
import { Failure, hex, ScriptedConnection } from '../scripted-connection.ts'
import { ScriptedPool } from '../scripted-pool.ts'
import { OTHERS, READS } from './programs.ts'
import { lsnTextOf, type Commit, type Server, type Servers } from './servers.ts'

const VOLATILE = ['volatile_rows', 'pg_advisory_lock_shared', 'set_config']
const NEEDS_TABLE = [...Object.values(READS), 'INSERT']
const BODY = 'SELECT array_agg(n) FROM t'
/** The answer to the node's question for the stored code. */
export const STORED_CODE = hex([
  'code',
  [
    ...['stable_rows', 'volatile_rows', 'immutable_rows'].map((name) => ['function', name, BODY]),
    ['function', 'doubled', 'SELECT 2 * $1'],
    ['function', 'stable_lock', `BEGIN EXECUTE (SELECT body FROM rules); RETURN (${BODY}); END`],
    ...VOLATILE.map((name) => ['volatile', name, null]),
  ],
])

/** Answers a read with the server's name, its role and the rows, as in `pg2 replica 1,2`. */
class Connection extends ScriptedConnection {
  readonly #servers: Servers
  readonly #server: Server
  #isRepeatable = false
  #snapshot: readonly Commit[] | null = null
  #written: number[] = []

  constructor(servers: Servers, server: Server) {
    super({ isReplica: server !== servers.primary, rows: [], visible: 0 })
    this.#servers = servers
    this.#server = server
  }

  /** Whether it waits for the lock of the table. */
  get isWaiting() {
    const isLocked = this.#servers.sicknessOf(this.#server)?.kind === 'lock'
    return isLocked && !this.isCancelled && NEEDS_TABLE.some((sql) => this.nextSql.includes(sql))
  }

  #start(sql: string) {
    const [servers, server] = [this.#servers, this.#server]
    if (server === servers.primary && (sql === READS.volatile || sql.startsWith('INSERT')))
      servers.writesStarted++
    const sickness = servers.sicknessOf(server)
    if (sickness?.kind === 'damage') throw new Failure('XX001', 'invalid page')
    if (this.isCancelled && sickness?.outrunsCancel !== true) throw new Failure('57014')
  }

  protected override select(sql: string) {
    const server = this.#server
    if (NEEDS_TABLE.some((start) => sql.startsWith(start))) this.#start(sql)
    if (sql.includes('json_build_array(kind, name, code)')) return STORED_CODE
    if (sql === OTHERS.show) return 'public'
    if (/^SHOW "?reedbase/i.test(sql)) throw new Failure('42704', 'unrecognized parameter')
    if (sql === 'reedbase_forbidden_write') throw new Failure('42601', `syntax error at "${sql}"`)
    if (!sql.startsWith('SELECT')) return super.select(sql)
    if (!this.#isRepeatable || this.#snapshot === null) this.#snapshot = [...server.log]
    if (sql === READS.locking || sql === OTHERS.lock) this.pin = 'an advisory lock'
    if (Object.values<string>(READS).includes(sql)) {
      const rows = [...this.#snapshot.map(({ row }) => row), ...this.#written]
      const role = server === this.#servers.primary ? 'primary' : 'replica'
      return `${server.name} ${role} ${rows.join()}`
    }
    if (sql === OTHERS.constant || sql === OTHERS.lock) return ''
    if (sql.includes('pg_current_wal_insert_lsn'))
      return `${lsnTextOf(server)} ${server.timeline.toString(16).padStart(8, '0')} 16777216 8192`
    if (sql.startsWith('SELECT 1 / ') && this.#isRepeatable) throw new Failure('22012')
    if (sql.includes("concat_ws('.', 'code'")) return 'code'
    if (sql.includes('pg_catalog.unnest(')) return hex({ values: {} })
    return super.select(sql.replace(/^SELECT set_config/, 'SELECT pg_catalog.set_config'))
  }

  protected override command(sql: string) {
    if (sql.includes('REPEATABLE READ')) {
      if (this.#snapshot !== null && !this.#isRepeatable) throw new Failure('25001')
      this.#isRepeatable = true
    }
    if (!sql.startsWith('INSERT'))
      return super.command(sql.replaceAll('"', '').replace('ReedBase', 'reedbase'))
    if (this.#server !== this.#servers.primary) throw new Failure('25006')
    this.#snapshot ??= [...this.#server.log]
    this.#written.push(Number(/\d+/.exec(sql)))
    return 'INSERT 0 1'
  }

  protected override end(isCommit: boolean) {
    super.end(isCommit)
    if (isCommit && this.#servers.takesCommits)
      for (const row of this.#written) this.#servers.commit(row)
    this.#written = []
    this.#isRepeatable = false
    this.#snapshot = null
  }
}

/** The connections to one life of a server. */
export class Pool extends ScriptedPool {
  readonly #servers: Servers
  readonly server: Server
  readonly life: number

  constructor(servers: Servers, server: Server, complain: (fault: string) => void) {
    super({ isReplica: server !== servers.primary, poolSize: 4, isDirect: true, complain })
    this.#servers = servers
    this.server = server
    this.life = server.life
  }

  protected connect() {
    return new Connection(this.#servers, this.server)
  }

  /** Returns what can happen next at the pool or on its connections. */
  steps(): Array<() => unknown> {
    const own = this.poolStep()
    const loans = this.server.state === 'up' ? [...this.loans] : []
    return [
      ...(own === null ? [] : [own]),
      ...loans.flatMap((loan) => {
        const connection = loan.connection as Connection
        const isBusy = connection.input.length > 0 && !connection.isWaiting
        const answer = () => loan.receiver.handleData(connection.output.shift() as Buffer)
        return [
          ...(isBusy ? [() => connection.step()] : []),
          ...(connection.output.length > 0 ? [answer] : []),
        ]
      }),
    ]
  }

  /** Breaks all connections. What the server has not run yet never reaches it. */
  cut() {
    this.closeIdle()
    for (const loan of [...this.loans]) {
      loan.connection.input.length = 0
      this.lose(loan, 'failed')
    }
  }
}
