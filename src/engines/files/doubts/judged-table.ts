/**
 * Judges the text columns of one state of a table. A column is judged when a query first needs it
 * or a report lists it. After rows are appended, mostly only these are read.
 */
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { TableColumn } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import { suspect, type Suspicion } from '../order/text-order.ts'
import { fold } from '../../../sql/names.ts'
import { type Cells, ERROR_CELL, type Survey, surveyCells } from './column-cells.ts'
import {
  type Ask,
  askOn,
  causeOf,
  CHARS_MAX,
  type Connected,
  hasOpenReading,
  isUnsetText,
  sampleOf,
  SHAPE,
  SHAPES_MAX,
  textLeaves,
} from './column-texts.ts'

export interface TableState {
  readonly name: string
  readonly record: TableRecord
  /** Parquet and Delta are not judged, because reading them again would slow a first query. */
  readonly isInPlace: boolean
  /** Whether the connection surely sees the rows of `record`, and no later ones. */
  readonly isSeen: () => boolean
}

/** By the labels of a column's leaves. Null stands for ordinary text. */
export type Leaves<Finding> = ReadonlyMap<string, Finding>

interface Memory {
  readonly order: Map<string, Leaves<Suspicion | null>>
  /** For each column, the number of rows at the table's start that are ordinary text. */
  readonly ordinaryRows: Map<string, number>
  readonly cells: Map<string, Leaves<Cells | null>>
  /** By label. They may be of an earlier state with fewer rows. */
  readonly surveys: Map<string, Survey>
  strayRow?: readonly string[]
  /** The number of rows at the table's start that are data. */
  dataRows: number
}

/** Appended rows are judged apart until they make up this share of the table. */
const APPENDED_SHARE_MAX = 0.01
/** These words stand for one value, and make no header. */
const PLACEHOLDER = /^(?:unknown|missing|pending|tb[acd]|n\.? ?[adk]\.?|error|xx+|\?+)$/i
const NUMBER_TYPE = /^(?:[A-Z]*INT(?:EGER)?|DOUBLE|FLOAT|DECIMAL\(.*\))$/
/** Matches the numbers that a line of units may have: none, zero, a power of ten, or a year. */
const SCALE = /^(?:(?:0|10*|(?:19|20)\d\d)(?:\.0+)?|0\.0*10*)?$/
/** A word that stands in more different rows is a placeholder too. */
const HEADERS_MAX = 3
const STRAYS_ASKED_MAX = 64
const NONE: Leaves<never> = new Map<string, never>()

const memories = new WeakMap<TableRecord, Memory>()

function memoryOf(record: TableRecord, before?: Memory): Memory {
  const memory = memories.get(record) ?? {
    order: new Map(),
    ordinaryRows: new Map(before?.ordinaryRows),
    cells: new Map(),
    surveys: new Map(before?.surveys),
    dataRows: before?.dataRows ?? 0,
  }
  memories.set(record, memory)
  return memory
}

/** Call it when a table has only gained rows at its end, to spare a scan of the earlier ones. */
export function handleAppended(before: TableRecord, after: TableRecord): void {
  if (after.columns.every(({ name }) => fold(name) !== 'rowid'))
    memoryOf(after, memories.get(before))
}

export class JudgedTable {
  readonly name: string
  readonly record: TableRecord
  /** The columns that can have a doubt about their text. */
  readonly texts: readonly TableColumn[]
  readonly #isSeen: () => boolean
  readonly #connected: Connected
  readonly #memory: Memory

  constructor({ name, record, isInPlace, isSeen }: TableState, connected: Connected) {
    this.name = name
    this.record = record
    this.texts = isInPlace ? [] : record.columns.filter((column) => isUnsetText(column, record))
    this.#isSeen = isSeen
    this.#connected = connected
    this.#memory = memoryOf(record)
  }

  async order(column: TableColumn): Promise<Leaves<Suspicion | null>> {
    if (hasOpenReading(column, this.record)) return NONE
    const { order, ordinaryRows } = this.#memory
    const known = this.#isSeen() ? order.get(column.name) : undefined
    if (known !== undefined) return known
    const judgeFrom = (firstRow: number): Promise<Leaves<Suspicion | null>> =>
      this.#connected(async (connection) => {
        const found = new Map<string, Suspicion | null>()
        for (const { label, from } of await textLeaves(connection, this.name, column))
          found.set(label, await judgeOrder(askOn(connection), from(firstRow)))
        return found
      })
    const isOrdinary = (found: Leaves<unknown>): boolean =>
      [...found.values()].every((v) => v === null)
    const earlier = ordinaryRows.get(column.name) ?? 0
    const areFewNew = earlier > 0 && earlier >= (1 - APPENDED_SHARE_MAX) * this.record.rows
    let leaves = areFewNew ? await judgeFrom(earlier) : null
    if (leaves === null || !isOrdinary(leaves) || !this.#isSeen()) {
      leaves = await judgeFrom(0)
      if (this.#isSeen()) ordinaryRows.set(column.name, isOrdinary(leaves) ? this.record.rows : 0)
    }
    if (this.#isSeen()) order.set(column.name, leaves)
    return leaves
  }

  async cells(column: TableColumn): Promise<Leaves<Cells | null>> {
    const { cells, surveys } = this.#memory
    const known = this.#isSeen() ? cells.get(column.name) : undefined
    if (known !== undefined) return known
    const leaves = new Map<string, Cells | null>()
    await this.#connected(async (connection) => {
      for (const leaf of await textLeaves(connection, this.name, column)) {
        const survey = await surveyCells(
          askOn(connection),
          leaf,
          this.record,
          surveys.get(leaf.label),
        )
        if (this.#isSeen()) surveys.set(leaf.label, survey)
        leaves.set(leaf.label, survey.cells)
      }
    })
    if (this.#isSeen()) cells.set(column.name, leaves)
    return leaves
  }

  /**
   * Returns the words of a row that has them where others have numbers or dates, as a line of
   * units or the header of a second table does. Empty if there is none.
   */
  async strayRow(): Promise<readonly string[]> {
    const memory = this.#memory
    if (memory.strayRow !== undefined && this.#isSeen()) return memory.strayRow
    const words = this.texts.length === 0 ? [] : await this.#findStrayRow()
    if (this.#isSeen()) {
      memory.strayRow = words
      if (words.length === 0) memory.dataRows = this.record.rows
    }
    return words
  }

  async #findStrayRow(): Promise<readonly string[]> {
    const units = this.#memory.dataRows === 0 ? await this.#findUnits() : []
    return units.length > 0 ? units : await this.#findHeader()
  }

  get #plainTexts(): TableColumn[] {
    return this.texts.filter(({ type }) => type === 'VARCHAR')
  }

  /** Returns the units in the table's first row; none if that row looks like data. */
  async #findUnits(): Promise<string[]> {
    const columns = this.#plainTexts.filter(({ name }) => causeOf(name, this.record) !== undefined)
    if (columns.length === 0) return []
    const numbers = this.record.columns.filter(({ type }) => NUMBER_TYPE.test(type))
    const first = await this.#firstRow(
      [...columns, ...numbers].map(({ name }) => `coalesce(${sqlIdentifier(name)}::VARCHAR, '')`),
      [],
    )
    if (!first.slice(columns.length).every((number) => SCALE.test(number))) return []
    const units: string[] = []
    for (const [at, column] of columns.entries()) {
      const text = first[at] ?? ''
      const rows = (await this.cells(column)).get(column.name)?.strays.get(text)
      if (rows === 1 && (isTitle(text) || /^10+ ?\p{L}/u.test(text))) units.push(text)
    }
    return units
  }

  /** A header has no number or date at all. */
  async #findHeader(): Promise<readonly string[]> {
    const tests = this.record.columns
      .filter(({ type }) => type !== 'VARCHAR')
      .map(({ name }) => `${sqlIdentifier(name)} IS NULL`)
    if (tests.length > 0 && (await this.#firstRow(['1'], tests)).length === 0) return []
    const words: string[] = []
    for (const column of this.#plainTexts) {
      const cells = (await this.cells(column)).get(column.name) ?? null
      if (cells === null || cells.values.length === 0) continue
      const cell = sqlIdentifier(column.name)
      const among = (texts: readonly string[]): string =>
        `list_contains([${texts.slice(0, STRAYS_ASKED_MAX).map(sqlString).join(', ')}]::VARCHAR[], ${cell})`
      const strays = [...cells.strays.keys()]
      const titles = strays.filter(isTitle)
      const marks = strays.filter(isMissingMark)
      tests.push(`(nullif(trim(${cell}), '') IS NULL OR ${among([...titles, ...marks])})`)
      if (titles.length > 0) words.push(`CASE WHEN ${among(titles)} THEN ${cell} ELSE '' END`)
    }
    if (words.length === 0) return []
    const cells = this.record.columns.map(({ name }) => sqlIdentifier(name))
    const rest = `GROUP BY ALL HAVING count(DISTINCT hash(${cells.join(', ')})) <= ${HEADERS_MAX}`
    const row = await this.#firstRow(words, [...tests, `concat(${words.join(', ')}) <> ''`], rest)
    return row.filter((word) => word !== '')
  }

  /** Looks only at the rows that are not yet known to be data. Empty if none passes the tests. */
  async #firstRow(
    cells: readonly string[],
    tests: readonly string[],
    rest = '',
  ): Promise<string[]> {
    const { dataRows } = this.#memory
    const where = [dataRows === 0 ? 'true' : `rowid >= ${dataRows}`, ...tests].join(' AND ')
    const sql = `SELECT ${cells.join(', ')} FROM main.${sqlIdentifier(this.name)} WHERE ${where} ${rest} LIMIT 1`
    const [row = []] = await this.#connected((connection) => askOn(connection)(sql))
    return row
  }
}

function isTitle(text: string): boolean {
  const word = text.trim()
  // A bound or a mistyped number begins as numbers do.
  const isFigure = /^[-+<>≤≥~(\p{Sc} ]*\d\S*$/u.test(word)
  return !(isFigure || isMissingMark(word) || ERROR_CELL.test(word) || PLACEHOLDER.test(word))
}

async function judgeOrder(ask: Ask, texts: string): Promise<Suspicion | null> {
  const { counts, isWhole } = await sampleOf(ask, texts)
  const found = suspect(counts)
  if (isWhole || found?.misplaced !== null) return found
  // A single value can spoil the order, so add the ends of each arrangement of digits.
  const ends = await ask(
    `SELECT left(min(v), ${CHARS_MAX}), left(max(v), ${CHARS_MAX}) FROM (SELECT DISTINCT v FROM ${texts})
     GROUP BY ${SHAPE} ORDER BY 1 LIMIT ${SHAPES_MAX}`,
  )
  for (const text of ends.flat()) counts.set(text, counts.get(text) ?? 0)
  return suspect(counts)
}
