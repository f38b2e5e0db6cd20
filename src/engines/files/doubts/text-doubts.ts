/** Finds the doubts about text that concern one query, or one table as a whole. */
import { createCache } from '../../../base/core/cache.ts'
import { isMapping } from '../../../base/json-fields.ts'
import type { StatementClassifier } from '../../duckdb/statements/classifier.ts'
import type { InspectedRequest } from '../../duckdb/statements/open-statement.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import { QUOTED_NUMBERS } from '../json/json-columns.ts'
import type { Pair } from '../order/spellings.ts'
import { misplacedBeside, type Suspicion } from '../order/text-order.ts'
import { fold } from '../../../sql/names.ts'
import type { Cells } from './column-cells.ts'
import { hasOpenReading } from './column-texts.ts'
import { readsColumn } from './doubt-reach.ts'
import type { JudgedTable, Leaves } from './judged-table.ts'
import { exampleOfType, otherSpelling } from './other-spellings.ts'
import type { Origin } from './query-scope.ts'
import {
  misplaced,
  misspelt,
  strayCellNotice,
  strayRowNotice,
  TEXT_KINDS,
  textNotice,
  type TextPlace,
  textRemedy,
} from './text-notices.ts'
import { findComputed, findUses, type TextUse } from './text-uses.ts'

/** Doubts by the name of their table. */
export type TextNotices = ReadonlyMap<string, readonly TableNotice[]>

interface Found<Finding> extends TextPlace {
  readonly table: string
  readonly finding: Finding
  /** The labels of all leaves of the column. */
  readonly labels: readonly string[]
}

/** The columns that the statements of one outline compare, whatever their values are. */
interface Compared {
  readonly columns: ReadonlyArray<readonly TableColumn[]>
  /** The texts that are tested for equality. Null if anything is ordered or grouped. */
  readonly origins: readonly Origin[] | null
}

interface Sources {
  readonly tables: readonly JudgedTable[]
  readonly read: ReadonlyArray<Found<Cells>>
  readonly textsOf: (origin: Origin) => string[]
}

const STATEMENTS_MAX = 256
const CACHED_CHARS_MAX = 8192

export class TextDoubts {
  readonly #parser: Pick<StatementClassifier, 'tree'>
  readonly #trees = createCache<{ readonly tree: unknown }>(STATEMENTS_MAX)
  /** Most statements compare no suspected text, and then need no tree of their own. */
  readonly #outlines = createCache<Compared>(STATEMENTS_MAX)

  constructor(parser: Pick<StatementClassifier, 'tree'>) {
    this.#parser = parser
  }

  /** @param tables the tables that the query reads */
  async find(request: InspectedRequest, tables: readonly JudgedTable[]): Promise<TextNotices> {
    const notices = new Map<string, TableNotice[]>()
    if (tables.every(({ texts }) => texts.length === 0)) return notices
    const said = new Set<string>()
    const add = (table: string, notice: TableNotice): void => {
      notices.set(table, [...(notices.get(table) ?? []), notice])
    }
    const say = (place: Found<unknown>, notice: TableNotice): void => {
      if (!said.has(`${place.table}.${place.label}`)) add(place.table, notice)
      said.add(`${place.table}.${place.label}`)
    }
    for (const table of tables) {
      const words = await table.strayRow()
      if (words.length > 0) add(table.name, strayRowNotice(words))
    }
    const read = await cellsRead(tables, request.inspection.references?.columns, false)
    for (const place of read)
      if (place.finding.strays.size > 0) say(place, strayCellNotice(place, place.finding))
    for (const use of await this.#uses(request, tables, read)) {
      const textsOf = (origin: Origin): string[] => givenTexts(origin, request.parameters)
      if (use.how === 'order')
        for (const [place, pair] of await misplacedIn(use, tables, textsOf))
          say(place, textNotice(place, misplaced(pair)))
      else
        for (const [place, pair] of misspeltIn(use, { tables, read, textsOf }))
          say(place, textNotice(place, misspelt(pair)))
    }
    return notices
  }

  async #uses(
    { sql, inspection: { outline } }: InspectedRequest,
    tables: readonly JudgedTable[],
    read: ReadonlyArray<Found<Cells>>,
  ): Promise<TextUse[]> {
    const columns = tables.map(({ record }) => record.columns)
    const names = columnNames(tables)
    let known = this.#outlines.get(outline)
    if (known?.columns.every((some, at) => some === columns[at]) !== true) {
      const uses = await this.#usesOf(outline, names)
      const onlyMatches = uses.every(({ how }) => how !== 'order' && how !== 'group')
      known = {
        columns,
        origins: onlyMatches
          ? uses.flatMap(({ origins }) => origins.filter(({ table }) => table !== ''))
          : null,
      }
      if (outline.length <= CACHED_CHARS_MAX) this.#outlines.set(outline, known)
    }
    const isHarmless = known.origins?.every((origin) => reached(read, origin).length === 0)
    return isHarmless === true ? [] : await this.#usesOf(sql, names)
  }

  async #usesOf(sql: string, names: ReadonlyMap<string, readonly string[]>): Promise<TextUse[]> {
    const statements = this.#trees.get(sql)?.tree ?? (await this.#parser.tree(sql))
    if (sql.length <= CACHED_CHARS_MAX) this.#trees.set(sql, { tree: statements })
    return statements === null ? [] : findUses(statements, names)
  }
}

/** Adds the doubts about all columns of a table. Each replaces the reader's notice of its text. */
export async function withTextNotices(
  notices: readonly TableNotice[],
  table: JudgedTable,
): Promise<TableNotice[]> {
  const words = await table.strayRow()
  const doubts = words.length === 0 ? [] : [strayRowNotice(words)]
  // JSON has identifiers in quotes on purpose. Their notice must not fail a strict import.
  const quoted = notices
    .filter(({ message }) => message.endsWith(QUOTED_NUMBERS))
    .map(({ column }) => column)
  for (const column of table.texts.filter(({ name }) => !quoted.includes(name))) {
    if (hasOpenReading(column, table.record)) continue
    const byLabel = new Map<string, TableNotice>()
    for (const place of foundIn(table, column, await table.cells(column))) {
      const { mixed, strays } = place.finding
      if (strays.size > 0) byLabel.set(place.label, strayCellNotice(place, place.finding))
      else if (mixed !== null) byLabel.set(place.label, textNotice(place, misspelt(mixed)))
    }
    for (const place of foundIn(table, column, await table.order(column)))
      if (place.finding.misplaced !== null)
        byLabel.set(place.label, textNotice(place, misplaced(place.finding.misplaced)))
    doubts.push(...byLabel.values())
  }
  const isReplaced = ({ kind, column }: TableNotice): boolean =>
    TEXT_KINDS.includes(kind) && doubts.some((doubt) => doubt.column === column)
  return [...notices.filter((notice) => !isReplaced(notice)), ...doubts]
}

/**
 * Returns the remedy for a query that has failed on text, if it reads dates or quantities as text.
 * @param message DuckDB's error, which may name the column or one of its cells
 * @param statements the query's tree, if it has one
 */
export async function remedyForText(
  message: string,
  tables: readonly JudgedTable[],
  columns: ReadonlySet<string> | undefined,
  statements: unknown,
): Promise<{ readonly table: string; readonly step: string } | null> {
  const all = (await cellsRead(tables, columns, true)).filter(
    ({ finding }) => finding.values.length > 0,
  )
  const computed = Array.isArray(statements) ? findComputed(statements, columnNames(tables)) : null
  const read = all.filter(
    (place) => computed?.some((one) => reached([place], one).length > 0) ?? true,
  )
  const source = /from source column "?(.+?)"?$/m.exec(message)?.[1]
  const named = all.filter(({ label }) => label === source)
  const [first, ...others] = named.length > 0 ? named : read
  if (first === undefined) return null
  const more = others.length === 0 ? '' : ` The same holds for ${others[0]?.label}.`
  return { table: first.table, step: textRemedy(first, first.finding) + more }
}

function columnNames(tables: readonly JudgedTable[]): Map<string, string[]> {
  return new Map(
    tables.map(({ name, record }) => [name, record.columns.map((column) => column.name)]),
  )
}

function foundIn<Finding extends { readonly hasDates: boolean }>(
  { name: table, record }: JudgedTable,
  { name: column }: TableColumn,
  leaves: Leaves<Finding | null>,
): Array<Found<Finding>> {
  const place = { table, record, column, labels: [...leaves.keys()] }
  return [...leaves].flatMap(([label, finding]) =>
    finding === null ? [] : { ...place, label, finding, hasDates: finding.hasDates },
  )
}

async function cellsRead(
  tables: readonly JudgedTable[],
  columns: ReadonlySet<string> | undefined,
  withOpenReadings: boolean,
): Promise<Array<Found<Cells>>> {
  const read: Array<Found<Cells>> = []
  for (const table of tables)
    for (const column of table.texts)
      if (readsColumn(columns, column.name))
        if (withOpenReadings || !hasOpenReading(column, table.record))
          read.push(...foundIn(table, column, await table.cells(column)))
  return read
}

async function misplacedIn(
  { origins }: TextUse,
  tables: readonly JudgedTable[],
  textsOf: (origin: Origin) => string[],
): Promise<Array<readonly [Found<unknown>, Pair]>> {
  const bounds = origins.flatMap((origin) => (origin.change === undefined ? textsOf(origin) : []))
  const found: Array<Found<Suspicion>> = []
  for (const origin of origins) {
    const table = tables.find(({ name }) => name === origin.table)
    const column = table?.texts.find(({ name }) => name === origin.column)
    if (table === undefined || column === undefined) continue
    found.push(...reached(foundIn(table, column, await table.order(column)), origin))
  }
  return found.flatMap((place, _, all) => {
    const { finding } = place
    const others = all.flatMap((other) => (other.finding === finding ? [] : other.finding.examples))
    const pair = finding.misplaced ?? misplacedBeside(finding.examples, [...bounds, ...others])
    return pair === null ? [] : [[place, pair] as const]
  })
}

function misspeltIn(
  { how, origins }: TextUse,
  { tables, read, textsOf }: Sources,
): Array<readonly [Found<unknown>, Pair]> {
  const judged = origins.flatMap((origin) =>
    reached(read, origin).map((place) => ({ origin, place })),
  )
  if (judged.length === 0) return []
  const typeOf = ({ table, column }: Origin): string =>
    tables.find(({ name }) => name === table)?.record.columns.find(({ name }) => name === column)
      ?.type ?? ''
  const kept = origins.filter(({ change }) => change === undefined)
  const values = kept.flatMap((origin) => [...textsOf(origin), ...exampleOfType(typeOf(origin))])
  const pieces = origins.flatMap((origin) => (origin.change === undefined ? [] : textsOf(origin)))
  return judged.flatMap(({ origin, place }) => {
    const columns = judged.flatMap((other) =>
      other.place === place || other.origin.change !== undefined || origin.change !== undefined
        ? []
        : other.place.finding.values,
    )
    const pair = otherSpelling(how, origin, place.finding, {
      whole: [...values, ...columns],
      pieces,
    })
    return pair === null ? [] : [[place, pair] as const]
  })
}

function reached<Place extends Found<unknown>>(places: readonly Place[], origin: Origin): Place[] {
  return places.filter(
    ({ table, column, label, labels }) =>
      table === origin.table &&
      column === origin.column &&
      labelsReached(labels, origin).includes(label),
  )
}

/** Returns the labels that the fields lead to; all of them if the query has made up the fields. */
function labelsReached(labels: readonly string[], origin: Origin): readonly string[] {
  return origin.fields.reduce((left, field) => {
    const named = left.filter((label) => fieldsOf(label, origin).includes(field))
    return named.length > 0 ? named : left
  }, labels)
}

function fieldsOf(label: string, { column }: Origin): string[] {
  return fold(label.slice(column.length)).split(/[.[\]]/)
}

function givenTexts(
  { literal, parameter }: Origin,
  parameters: InspectedRequest['parameters'],
): string[] {
  if (parameter === undefined) return textsIn(literal)
  const key = Array.isArray(parameters) ? String(Number(parameter) - 1) : parameter
  return textsIn(Reflect.get(parameters, key))
}

/** A value may be a list, as in `= ANY($1)`, and a list may be written as a text. */
function textsIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(textsIn)
  if (typeof value !== 'string') return isMapping(value) ? textsIn(value['value']) : []
  if (!/^[[{].*[\]}]$/s.test(value)) return [value]
  const items = value.slice(1, -1).matchAll(/"([^"]*)"|'([^']*)'|[^,\s][^,]*/g)
  return Array.from(items, ([plain, double, single]) => double ?? single ?? plain)
}
