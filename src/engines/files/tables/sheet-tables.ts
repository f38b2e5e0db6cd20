/**
 * Makes a table of each sheet of a workbook: `book.xlsx` with the sheets Orders and Customers is
 * the tables `book_orders` and `book_customers`. With one sheet it is the table `book`.
 */
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import { type FileStat, isSameStat, statOf } from './file-stat.ts'
import { checkedPath } from './table-errors.ts'
import type { PassedEntry } from './passed-over.ts'
import { sameNameProblem, tableName, type TableFiles, type TableProblem } from './table-files.ts'

export type Tables = ReadonlyMap<string, TableFiles>

export interface Listing {
  /** Returns the same map as long as nothing has changed. */
  tables(): Tables
  /** Files and folders outside all tables that the last listing passed over. */
  readonly passedOver: readonly PassedEntry[]
}

interface Workbook {
  readonly stat: FileStat | null
  readonly sheets: readonly string[]
  readonly problem: TableProblem | null
}

export class SheetTables {
  readonly #listing: Listing
  readonly #root: string
  #listed: Tables | null = null
  #tables: Tables = new Map()
  #workbooks = new Map<string, Workbook>()
  #reading: Promise<Tables> | null = null

  constructor(listing: Listing, root: string) {
    this.#listing = listing
    this.#root = root
  }

  get passedOver(): readonly PassedEntry[] {
    return this.#listing.passedOver
  }

  /** Returns a promise only when a workbook has changed, so that its sheets must be read. */
  tables(): Tables | Promise<Tables> {
    const listed = this.#listing.tables()
    if (listed === this.#listed && this.#isCurrent()) return this.#tables
    if ([...listed.values()].some(isWorkbook))
      return (this.#reading ??= this.#read(listed).finally(() => {
        this.#reading = null
      }))
    this.#listed = listed
    this.#workbooks.clear()
    this.#tables = listed
    return listed
  }

  #isCurrent(): boolean {
    for (const [name, { stat }] of this.#workbooks)
      if (!isSameStat(stat, statOf(join(this.#root, name)))) return false
    return true
  }

  async #read(listed: Tables): Promise<Tables> {
    const workbooks = new Map<string, Workbook>()
    const tables = new Map<string, TableFiles>()
    const add = (files: TableFiles): void => {
      const other = tables.get(files.table)
      tables.set(files.table, other === undefined ? files : sameNameProblem(files, other))
    }
    for (const files of listed.values()) {
      const [file] = files.files
      if (!isWorkbook(files) || file === undefined) {
        add(files)
        continue
      }
      const workbook = await this.#workbook(file.name)
      workbooks.set(file.name, workbook)
      const { sheets, problem } = workbook
      if (sheets.length <= 1) add({ ...files, problem })
      else
        for (const sheet of sheets)
          add({
            ...files,
            table: tableName(`${files.table} ${sheet}`),
            files: [{ ...file, sheet }],
          })
    }
    this.#listed = listed
    this.#workbooks = workbooks
    this.#tables = tables
    return tables
  }

  async #workbook(name: string): Promise<Workbook> {
    const stat = statOf(join(this.#root, name))
    const known = this.#workbooks.get(name)
    if (known !== undefined && isSameStat(known.stat, stat)) return known
    try {
      const path = checkedPath(this.#root, name)
      const { listSheets } = await import('../workbook/workbook.ts')
      return { stat, sheets: await listSheets({ path, name, partitions: {} }), problem: null }
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      const { message, nextStep } = error
      return { stat, sheets: [], problem: { message, nextStep } }
    }
  }
}

/** Whether each sheet gets a table. A subfolder is one table, of the first sheet of each file. */
function isWorkbook({ format, files, problem }: TableFiles): boolean {
  const [file, ...others] = files
  return (
    format === 'workbook' &&
    problem === null &&
    others.length === 0 &&
    file?.name.includes('/') === false &&
    file.sheet === undefined
  )
}
