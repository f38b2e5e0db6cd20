/**
 * Answers queries with a condition on `node`: asks the members that it names for their rows of
 * `metrics` and `load`, over the mesh, and puts those in the place of the table. Members apply the
 * conditions of the query themselves, so that only the rows that it needs travel.
 */
import { anySignal } from '../../base/any-signal.ts'
import { ClientQueryResult } from '../../client/query-result.ts'
import { errorMessage, MeshError, notStarted } from '../../base/errors.ts'
import type { OwnStatement } from '../../engines/duckdb/memory-content.ts'
import { sqlIdentifier, sqlString } from '../../sql/quoting.ts'
import type { NodeInspection } from '../inspection.ts'
import type { EngineRequest, QueryEngine } from '../../engines/engine.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import { HISTORY_TABLES } from './history-tables.ts'
import {
  type AskedTable,
  askedTables,
  selection,
  SELECTION_FORM,
  type Tree,
} from './member-conditions.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import { isExpected } from '../../mesh/membership/core/members/member-table.ts'

export interface MemberTablesDeps {
  readonly inspection: Pick<NodeInspection, 'clock' | 'members' | 'askMember'>
  /** Bounds the queries that hold rows of members, in all databases of the node together. */
  readonly slots: Semaphore
  readonly engine: Pick<QueryEngine, 'execute'> & {
    define(statements: readonly OwnStatement[], signal: AbortSignal): Promise<void>
  }
}

/** A statement that reads the rows of members, which are kept until `release`. */
export interface AskedStatement {
  readonly sql: string
  release(): void
}

/** Columns that every version has. */
const COLUMNS = new Map(
  HISTORY_TABLES.filter(({ columns }) => columns.some(({ name }) => name === 'node')).map(
    (table) => [table.name, table.columns.filter(({ name }) => name !== 'node')],
  ),
)
const ASKED_AT_ONCE = 8
const ANSWER_TIMEOUT_MS = 10_000
/** Maximum number of rows from all members together. */
const MEMBER_ROWS_MAX = 100_000
/** Maximum number of queries that hold rows of members at the same time. */
export const MEMBER_QUERIES_MAX = 4
const NAME = /^(?:"(?:[^"]|"")*"|[^\s.,();"]+)(?:\s*\.\s*(?:"(?:[^"]|"")*"|[^\s.,();"]+))*/

type Cells = ReadonlyArray<string | null>

export class MemberTables {
  readonly #deps: MemberTablesDeps
  #sequence = 0

  constructor(deps: MemberTablesDeps) {
    this.#deps = deps
  }

  /**
   * Fetches the rows and rewrites the statement; null if it asks for no other member.
   * @throws MeshError ERR_MEMBER_UNKNOWN, ERR_PEER_UNREACHABLE, ERR_OVERLOADED, ERR_SQL
   */
  async ask({ sql, parameters, signal }: EngineRequest): Promise<AskedStatement | null> {
    const [tree, form] = await this.#trees([sql, SELECTION_FORM], signal)
    if (tree === undefined || form === undefined || tree['error'] === true) return null
    const names = new Map(
      [...COLUMNS].map(([table, list]) => [table, list.map(({ name }) => name)]),
    )
    const asked = askedTables(tree, { tables: names, parameters })
    if (asked.length === 0) return null
    const releaseSlot = this.#deps.slots.tryAcquire()
    if (releaseSlot === null)
      throw notStarted(
        'ERR_OVERLOADED',
        `${MEMBER_QUERIES_MAX} queries of other members are running`,
      )
    const made: string[] = []
    const release = (): void => {
      releaseSlot()
      const drops = made.map((name) => ({ sql: `DROP TABLE IF EXISTS ${sqlIdentifier(name)}` }))
      // Fails only if the engine has ended, with all its tables.
      this.#deps.engine.define(drops, new AbortController().signal).catch(() => undefined)
    }
    try {
      const sources: string[] = []
      for (const table of asked) {
        const name = `${table.table} of members ${++this.#sequence}`
        made.push(name)
        sources.push(await this.#fill(name, table, form, signal))
      }
      return { sql: replaced(sql, asked, sources), release }
    } catch (error) {
      release()
      throw error
    }
  }

  /** Makes a table of the members' rows and returns what stands for it in the statement. */
  async #fill(name: string, asked: AskedTable, form: Tree, signal: AbortSignal): Promise<string> {
    const [whoText = '', rowsText = ''] = await this.#texts(
      [selection(form, 'nodes', asked.members), selection(form, asked.table, asked.rows)],
      signal,
    )
    const wanted = new Set(
      (await this.#read(`SELECT peer_id FROM (${whoText})`, [], signal)).map(([id]) => id),
    )
    const members = this.#deps.inspection
      .members()
      .filter((member) => isExpected(member) && wanted.has(member.record.peerId))
    if (members.length === 0)
      throw notStarted('ERR_MEMBER_UNKNOWN', 'the condition on node fits the name of no member')
    const columns = COLUMNS.get(asked.table) ?? []
    const statement = `SELECT ${columns.map((column) => `CAST(${sqlIdentifier(column.name)} AS VARCHAR)`).join(', ')} FROM (${rowsText}) LIMIT ${MEMBER_ROWS_MAX + 1}`
    const rows = await this.#rowsOf(
      members.filter(({ local }) => !local),
      statement,
      signal,
    )
    const values = [...columns, { name: 'node', type: 'VARCHAR' }].map(
      (column, index) =>
        `CAST(entry[${index + 1}] AS ${column.type}) AS ${sqlIdentifier(column.name)}`,
    )
    await this.#deps.engine.define(
      [
        {
          sql: `CREATE TABLE ${sqlIdentifier(name)} AS SELECT ${values.join(', ')} FROM (SELECT unnest(from_json($1::JSON, '[["VARCHAR"]]')) AS entry)`,
          parameters: [JSON.stringify(rows)],
        },
      ],
      signal,
    )
    const own = `SELECT * FROM ${sqlIdentifier(asked.table)} UNION ALL BY NAME `
    return `(${members.some(({ local }) => local) ? own : ''}SELECT * FROM ${sqlIdentifier(name)})`
  }

  /** @throws MeshError ERR_PEER_UNREACHABLE that names every member without an answer */
  async #rowsOf(
    members: readonly MemberView[],
    sql: string,
    signal: AbortSignal,
  ): Promise<Cells[]> {
    const rows: Cells[] = []
    const silent: Array<{ readonly name: string; readonly reason: string }> = []
    const waiting = [...members]
    const askOne = async (): Promise<void> => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
        const { name, state, record } = next
        try {
          if (state === 'failed') throw new Error('has failed')
          const found = await this.#askMember(record.peerId, sql, signal)
          rows.push(...found.map((cells) => [...cells, name]))
        } catch (error) {
          silent.push({ name, reason: errorMessage(error) })
        }
        if (rows.length > MEMBER_ROWS_MAX) throw tooManyRows()
      }
    }
    await Promise.all(Array.from({ length: ASKED_AT_ONCE }, askOne))
    if (silent.length === 0) return rows
    const names = silent.map(({ name }) => sqlString(name)).join(', ')
    throw new MeshError(
      'ERR_PEER_UNREACHABLE',
      `${silent.length} of ${members.length} members gave no answer: ${silent.map(({ name, reason }) => `${name} (${reason})`).join(', ')}`,
      {
        nextStep: `Leave them out, with AND node NOT IN (${names}).`,
        details: { members: silent.map(({ name }) => name).join(', '), started: 'no' },
      },
    )
  }

  async #askMember(peerId: string, sql: string, signal: AbortSignal): Promise<Cells[]> {
    const { clock, askMember } = this.#deps.inspection
    const timeout = new AbortController()
    const timer = clock.setTimer(ANSWER_TIMEOUT_MS, () => timeout.abort())
    try {
      const response = await askMember(
        peerId,
        { sql, timeoutMs: ANSWER_TIMEOUT_MS },
        anySignal([signal, timeout.signal]),
      )
      return await cellsOf(new ClientQueryResult(response))
    } catch (error) {
      if (timeout.signal.aborted) throw new Error(`no answer in ${ANSWER_TIMEOUT_MS / 1_000} s`)
      throw error
    } finally {
      timer.cancel()
    }
  }

  async #trees(statements: readonly string[], signal: AbortSignal): Promise<Tree[]> {
    const list = statements.map((_, index) => `json_serialize_sql($${index + 1}::VARCHAR)::VARCHAR`)
    const [cells = []] = await this.#read(`SELECT ${list.join(', ')}`, statements, signal)
    return cells.map((text) => JSON.parse(text ?? 'null') as Tree)
  }

  async #texts(trees: readonly Tree[], signal: AbortSignal): Promise<string[]> {
    const list = trees.map((_, index) => `json_deserialize_sql($${index + 1}::JSON)`)
    const texts = trees.map((tree) => JSON.stringify(tree))
    const [cells = []] = await this.#read(`SELECT ${list.join(', ')}`, texts, signal)
    return cells.map((text) => text ?? '')
  }

  async #read(sql: string, parameters: readonly string[], signal: AbortSignal): Promise<Cells[]> {
    const result = await this.#deps.engine.execute({ sql, parameters, signal })
    return await cellsOf(new ClientQueryResult({ ...result, route: null, trailer: () => null }))
  }
}

async function cellsOf(result: ClientQueryResult): Promise<Cells[]> {
  const rows: Cells[] = []
  const width = result.columns.length
  for await (const batch of result) {
    for (let row = 0; row < batch.rowCount; row++)
      rows.push(
        Array.from({ length: width }, (_, column) => batch.value(row, column) as string | null),
      )
    if (rows.length > MEMBER_ROWS_MAX) throw tooManyRows()
  }
  return rows
}

function tooManyRows(): MeshError {
  return notStarted(
    'ERR_SQL',
    `the query needs more than ${MEMBER_ROWS_MAX} rows of other members; add conditions on metric, day, resolution or timestamp`,
  )
}

/** Puts `sources` where the statement names the tables. DuckDB counts bytes. */
function replaced(sql: string, asked: readonly AskedTable[], sources: readonly string[]): string {
  const bytes = Buffer.from(sql)
  let text = ''
  let from = 0
  for (const [index, { at, table, alias }] of asked.entries()) {
    const [name = ''] = NAME.exec(bytes.toString('utf8', at)) ?? []
    text += `${bytes.toString('utf8', from, at)}${sources[index] ?? ''}`
    if (alias === null) text += ` AS ${sqlIdentifier(table)}`
    from = at + Buffer.byteLength(name)
  }
  return text + bytes.toString('utf8', from)
}
