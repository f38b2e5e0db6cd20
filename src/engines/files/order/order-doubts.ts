/**
 * Finds the doubts about the order of text. A column is judged when a query first orders by it or
 * a report lists it, once for each state of its table.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import type { StatementClassifier } from '../../duckdb/statements/classifier.ts'
import type { NamedRequest } from '../../duckdb/statements/open-statement.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { QUOTED_NUMBERS } from '../json/json-columns.ts'
import {
  type Connected,
  isOpenText,
  judgeColumn,
  type JudgedLeaf,
  ORDER_KINDS,
  orderNotices,
} from './column-suspicions.ts'
import { findOrderings, type Ordering, type Origin } from './orderings.ts'
import { misplacedBeside } from './text-order.ts'

export interface TableState {
  readonly name: string
  readonly record: TableRecord
  /** Parquet and Delta are not judged, because reading them again would slow a first query. */
  readonly isInPlace: boolean
  /** Whether the connection surely sees the rows of `record`, and no later ones. */
  readonly isSeen: () => boolean
}

/** Doubts by the name of their table. */
export type OrderNotices = ReadonlyMap<string, readonly TableNotice[]>

const STATEMENTS_MAX = 256
const CACHED_CHARS_MAX = 8192

const judgements = new WeakMap<TableRecord, Map<string, readonly JudgedLeaf[]>>()

/** For each column, the number of rows at the table's start that were found to be ordinary text. */
const ordinaryRows = new WeakMap<TableRecord, Map<string, number>>()
/** Appended rows are judged apart until they make up this share of the table. */
const APPENDED_SHARE_MAX = 0.01

/** Call it when a table has only gained rows at its end, to spare a scan of the earlier ones. */
export function handleAppended(before: TableRecord, after: TableRecord): void {
  if (after.columns.every(({ name }) => name.toLowerCase() !== 'rowid'))
    ordinaryRows.set(after, new Map(ordinaryRows.get(before)))
}

export class OrderDoubts {
  readonly #parser: Pick<StatementClassifier, 'tree'>
  readonly #trees = new LruMap<unknown>(STATEMENTS_MAX)
  /** The outlines of statements that order nothing, whatever their values are. */
  readonly #unordered = new LruMap<true>(STATEMENTS_MAX)

  constructor(parser: Pick<StatementClassifier, 'tree'>) {
    this.#parser = parser
  }

  /** @param tables the tables that the query reads */
  async find(
    request: NamedRequest,
    tables: readonly TableState[],
    connected: Connected,
  ): Promise<OrderNotices> {
    const notices = new Map<string, TableNotice[]>()
    const said = new Set<string>()
    for (const { origins, literals, parameters } of await this.#orderings(request, tables)) {
      const found: Array<readonly [TableState, string, JudgedLeaf]> = []
      for (const origin of origins) {
        const table = tables.find(({ name }) => name === origin.table)
        const column = table?.record.columns.find(({ name }) => name === origin.column)
        if (table === undefined || column === undefined) continue
        for (const leaf of reached(await judge(table, column, connected), origin))
          found.push([table, column.name, leaf])
      }
      const bounds = [
        ...literals,
        ...parameters.flatMap((name) => textOf(request.parameters, name)),
      ]
      for (const [{ name, record }, column, { label, suspicion }] of found) {
        if (suspicion === null || said.has(`${name}.${label}`)) continue
        const others = found.flatMap(([, , other]) =>
          other.suspicion === suspicion ? [] : (other.suspicion?.examples ?? []),
        )
        const misplaced =
          suspicion.misplaced ?? misplacedBeside(suspicion.examples, [...bounds, ...others])
        if (misplaced === null) continue
        said.add(`${name}.${label}`)
        const leaf = { label, suspicion: { ...suspicion, misplaced } }
        notices.set(name, [...(notices.get(name) ?? []), ...orderNotices(column, leaf, record)])
      }
    }
    return notices
  }

  async #orderings(
    { written: sql, inspection: { outline } }: NamedRequest,
    tables: readonly TableState[],
  ): Promise<Ordering[]> {
    const hasText = tables.some(
      ({ record, isInPlace }) =>
        !isInPlace && record.columns.some(({ type }) => type.includes('VARCHAR')),
    )
    if (!hasText || this.#unordered.get(outline) === true) return []
    const statements = this.#trees.get(sql) ?? (await this.#parser.tree(sql))
    if (statements === null) return []
    const columns = tables.map(
      ({ name, record }) => [name, record.columns.map((column) => column.name)] as const,
    )
    const orderings = findOrderings(statements, new Map(columns))
    if (sql.length > CACHED_CHARS_MAX) return orderings
    if (orderings.length === 0) this.#unordered.set(outline, true)
    else this.#trees.set(sql, statements)
    return orderings
  }
}

/** Adds the doubts about all columns of a table. Each replaces the reader's notice of its text. */
export async function withOrderNotices(
  notices: readonly TableNotice[],
  table: TableState,
  connected: Connected,
): Promise<TableNotice[]> {
  const doubts: TableNotice[] = []
  // JSON has identifiers in quotes on purpose. Their notice must not fail a strict import.
  const quoted = notices
    .filter(({ message }) => message.endsWith(QUOTED_NUMBERS))
    .map(({ column }) => column)
  for (const column of table.record.columns.filter(({ name }) => !quoted.includes(name)))
    for (const leaf of await judge(table, column, connected))
      doubts.push(...orderNotices(column.name, leaf, table.record))
  const isReplaced = ({ kind, column }: TableNotice): boolean =>
    ORDER_KINDS.includes(kind) && doubts.some((doubt) => doubt.column === column)
  return [...notices.filter((notice) => !isReplaced(notice)), ...doubts]
}

async function judge(
  { name, record, isInPlace, isSeen }: TableState,
  column: TableColumn,
  connected: Connected,
): Promise<readonly JudgedLeaf[]> {
  if (isInPlace || !isOpenText(column, record)) return []
  const known = judgements.get(record) ?? new Map<string, readonly JudgedLeaf[]>()
  judgements.set(record, known)
  const ordinary = ordinaryRows.get(record) ?? new Map<string, number>()
  ordinaryRows.set(record, ordinary)
  const judgeFrom = async (firstRow: number): Promise<JudgedLeaf[]> => {
    const found = await connected((connection) => judgeColumn(connection, name, column, firstRow))
    const isOrdinary = found.every(({ suspicion }) => suspicion === null)
    if (firstRow > 0) return isOrdinary && isSeen() ? found : await judgeFrom(0)
    if (isSeen()) ordinary.set(column.name, isOrdinary ? record.rows : 0)
    return found
  }
  const earlier = ordinary.get(column.name) ?? 0
  const areFewNew = earlier >= (1 - APPENDED_SHARE_MAX) * record.rows
  const leaves =
    (isSeen() ? known.get(column.name) : undefined) ?? (await judgeFrom(areFewNew ? earlier : 0))
  if (isSeen()) known.set(column.name, leaves)
  return leaves
}

/** Returns the leaves that the fields lead to; all of them if the query has made up the fields. */
function reached(leaves: readonly JudgedLeaf[], { column, fields }: Origin): readonly JudgedLeaf[] {
  return fields.reduce((left, field) => {
    const named = left.filter(({ label }) =>
      label
        .slice(column.length)
        .toLowerCase()
        .split(/[.[\]]/)
        .includes(field),
    )
    return named.length > 0 ? named : left
  }, leaves)
}

function textOf(parameters: NamedRequest['parameters'], name: string): string[] {
  const key = Array.isArray(parameters) ? String(Number(name) - 1) : name
  const value: unknown = Reflect.get(parameters, key)
  return typeof value === 'string' ? [value] : []
}
