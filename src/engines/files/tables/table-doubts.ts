/** Decides which notices of a table are open doubts, and turns those into warnings of a query. */
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { TEXT_KINDS } from '../doubts/text-notices.ts'

export class TableDoubts {
  readonly #database: string
  readonly #settings: ReadonlyMap<string, Pick<TableSettings, 'accept'>>

  constructor(database: string, settings: Readonly<Record<string, Pick<TableSettings, 'accept'>>>) {
    this.#database = database
    this.#settings = new Map(Object.entries(settings))
  }

  /** The notices as reports show them: an accepted one is no doubt. */
  judge(table: string, notices: readonly TableNotice[]): TableNotice[] {
    return notices.map((notice) => {
      if (notice.isDoubt !== true) return notice
      return this.#isOpen(table, notice)
        ? { ...notice, nextStep: this.#nextStep(table, notice) }
        : { ...notice, isDoubt: false }
    })
  }

  warnings(table: string, notices: readonly TableNotice[]): QueryWarning[] {
    return notices
      .filter((notice) => this.#isOpen(table, notice))
      .map((notice) => {
        const { kind, message, file, line, column } = notice
        return { table, kind, message, nextStep: this.#nextStep(table, notice), file, line, column }
      })
  }

  /** Adds to a next step where the settings of a table go. */
  withPlace(table: string, step: string): string {
    return `${step} ${whereSettingsGo(this.#database, table)}`
  }

  accepts(table: string, kind: string): boolean {
    const kinds = TEXT_KINDS.includes(kind) ? TEXT_KINDS : [kind]
    const { accept = [] } = this.#settings.get(table) ?? {}
    return kinds.some((same) => accept.includes(same))
  }

  #isOpen(table: string, { isDoubt, kind }: TableNotice): boolean {
    return isDoubt === true && !this.accepts(table, kind)
  }

  #nextStep(table: string, { kind, nextStep }: TableNotice): string {
    const accept = this.withPlace(table, `If the table is right as it is, set accept: [${kind}].`)
    return nextStep === null ? accept : `${nextStep} ${accept}`
  }
}

/** The last sentence of the next step of each doubt. */
export function whereSettingsGo(database: string, table: string): string {
  return `Settings go under databases.${database}.tables.${table} in the configuration file, and apply after a restart.`
}
