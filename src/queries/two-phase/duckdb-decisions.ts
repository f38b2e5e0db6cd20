/**
 * The registers in a DuckDB database, at its primary: rows of a table that clients cannot reach.
 *
 * Every change of a row updates its version. DuckDB refuses that to a transaction whose snapshot
 * is older than the last update, so a branch cannot commit once recovery has written its register.
 */
import { MeshError, notStarted } from '../../base/errors.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Clock } from '../../base/time/clock.ts'
import { withDeadline } from '../../base/time/with-deadline.ts'
import type { EngineTransaction, QueryEngine } from '../../engines/engine.ts'
import { type Run, runnerOf } from '../../engines/own-statements.ts'
import { DECISIONS_SCHEMA } from '../../sql/hidden-schemas.ts'
import { sqlString } from '../../sql/quoting.ts'
import {
  abortMarker,
  type SiteState,
  judge,
  type Register,
  type Decision,
  type StoredRegister,
} from './core/registers.ts'

export interface DuckDbDecisionsDeps {
  readonly engine: QueryEngine
  /** Returns 12 random hexadecimal digits. */
  readonly newId: () => string
  readonly clock: Clock
  readonly signal: AbortSignal
}

const TABLE = `${DECISIONS_SCHEMA}.decisions`
/** The row with this key has the identity as its value, and the floor as its version. */
const IDENTITY_KEY = ''
const HAS_TABLE = `SELECT 1 FROM system.main.duckdb_tables() WHERE database_name = current_database()
  AND schema_name = '${DECISIONS_SCHEMA}' AND table_name = 'decisions'`
const NO_DECISIONS: SiteState = { identity: null, floor: 0, registers: [] }
const TIMEOUT_MS = 20_000
const WAITING_MAX = 1_024

export class DuckDbDecisions {
  readonly #deps: DuckDbDecisionsDeps
  /** The engine keeps one connection beyond those of clients' transactions. */
  readonly #turn = new Semaphore({ slots: 1, waitingMax: WAITING_MAX })

  constructor(deps: DuckDbDecisionsDeps) {
    this.#deps = deps
  }

  read(): Promise<SiteState> {
    return this.#transact(readDecisions)
  }

  create(coordinator: string): Promise<Register> {
    const { engine, newId } = this.#deps
    return this.#transact(async (run) => {
      const known = await readDecisions(run)
      const identity = known.identity ?? newId()
      if (known.identity === null) {
        await run(`CREATE SCHEMA IF NOT EXISTS ${DECISIONS_SCHEMA}`)
        await run(
          `CREATE TABLE IF NOT EXISTS ${TABLE} (key VARCHAR, version BIGINT, value VARCHAR)`,
        )
        await run(`INSERT INTO ${TABLE} VALUES ('${IDENTITY_KEY}', 0, ${sqlString(identity)})`)
      }
      const key = `${coordinator}.${newId()}`
      const version = known.floor + 1
      await run(`INSERT INTO ${TABLE} VALUES (${sqlString(key)}, ${version}, '')`)
      return { decider: engine.database, identity, key, version }
    })
  }

  /** Whether the register still has its version. The file may have been replaced since its use. */
  async has(register: Register, signal: AbortSignal): Promise<boolean> {
    try {
      const run = runnerOf(this.#deps.engine, signal)
      return (await run(`SELECT 1 FROM ${TABLE} WHERE ${conditionOf(register)}`)).length > 0
    } catch (error) {
      if (error instanceof MeshError && error.details['kind'] === 'Catalog') return false
      throw error
    }
  }

  /** Adds the commit marker to a branch. @throws MeshError ERR_TRANSACTION_LOST, _CONFLICT */
  async mark(branch: EngineTransaction, register: Register, marker: string): Promise<void> {
    if (!(await swap(runnerOf(branch, this.#deps.signal), register, marker)))
      throw notStarted('ERR_TRANSACTION_LOST', 'recovery has rolled the transaction back')
  }

  /** Aborts the transaction unless it is decided. */
  settle(register: Register): Promise<Decision> {
    return this.#transact(async (run) => {
      const found = judge(register, await readDecisions(run))
      if (found !== null) return found
      await swap(run, register, abortMarker(register))
      return { verdict: 'abort', version: register.version + 1 }
    })
  }

  /** Deletes a register unless it has changed. */
  remove(register: StoredRegister): Promise<void> {
    const { key, version } = register
    return this.#transact(async (run) => {
      // A deletion alone does not conflict with the update of a branch that began earlier.
      if (!(await swap(run, register, ''))) return
      await run(`DELETE FROM ${TABLE} WHERE key = ${sqlString(key)}`)
      await run(
        `UPDATE ${TABLE} SET version = ${version} WHERE key = '${IDENTITY_KEY}' AND version < ${version}`,
      )
    })
  }

  /**
   * Runs work in a write transaction, even if it only reads. The commit of such a transaction waits
   * until a synchronous follower has what it has seen, so no takeover can undo the result.
   */
  #transact<T>(work: (run: Run) => Promise<T>): Promise<T> {
    const { engine, clock, signal: stopped } = this.#deps
    const timeoutError = (): MeshError =>
      notStarted('ERR_NOT_SERVING', `${engine.database} did not answer for ${TIMEOUT_MS} ms`)
    return withDeadline({ clock, timeoutMs: TIMEOUT_MS, signal: stopped, timeoutError }, (signal) =>
      this.#turn.run(async () => {
        const transaction = await engine.begin?.({ access: 'write', signal })
        if (transaction === undefined) throw new Error('a commit point site has transactions')
        try {
          const result = await work(runnerOf(transaction, signal))
          await transaction.commit()
          return result
        } catch (error) {
          await transaction.rollback()
          throw error
        }
      }, signal),
    )
  }
}

async function readDecisions(run: Run): Promise<SiteState> {
  if ((await run(HAS_TABLE)).length === 0) return NO_DECISIONS
  const rows = (await run(`SELECT key, version, value FROM ${TABLE}`)).map(
    ([key = '', version, value = '']) => ({ key, version: Number(version), value }),
  )
  const own = rows.find(({ key }) => key === IDENTITY_KEY)
  if (own === undefined) return NO_DECISIONS
  return { identity: own.value, floor: own.version, registers: rows.filter((row) => row !== own) }
}

async function swap(
  run: Run,
  register: Pick<Register, 'key' | 'version'>,
  value: string,
): Promise<boolean> {
  const changes = `version = version + 1, value = ${sqlString(value)}`
  const [row] = await run(`UPDATE ${TABLE} SET ${changes} WHERE ${conditionOf(register)}`)
  return row?.[0] === '1'
}

function conditionOf({ key, version }: Pick<Register, 'key' | 'version'>): string {
  return `key = ${sqlString(key)} AND version = ${version}`
}
