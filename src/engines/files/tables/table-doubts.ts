/** Applies the verdicts and the settings to the notices of a table. */
import { doubtError } from '../../../query-protocol/core/warnings.ts'
import type { TableNotice } from '../../file-tables.ts'
import { concerns, isRefusal, verdictOn } from '../verdicts.ts'
import { type SettingsByTable, settingsOfTable } from './table-settings.ts'

export class TableDoubts {
  readonly #database: string
  readonly #settings: SettingsByTable
  readonly #refuses: boolean

  /** @param refuses false if the caller reads the reports, and refuses the doubts itself */
  constructor(database: string, settings: SettingsByTable, refuses: boolean) {
    this.#database = database
    this.#settings = settings
    this.#refuses = refuses
  }

  /** Returns the notices as reports show them: `isDoubt` marks those that fail queries. */
  judge(table: string, notices: readonly TableNotice[]): TableNotice[] {
    const { accept = [], strict = false } = settingsOfTable(this.#settings, table)
    return notices.flatMap((notice): TableNotice[] => {
      const verdict = verdictOn(notice)
      if (verdict === null) return [notice]
      if (verdict === 'read') return []
      if (accept.includes(notice.kind) || !(strict || isRefusal(notice)))
        return [{ ...notice, isDoubt: false }]
      const lift = `If the table is right as it is, set accept: [${notice.kind}].`
      const steps = [notice.nextStep ?? '', lift, whereSettingsGo(this.#database, table)]
      return [{ ...notice, isDoubt: true, nextStep: steps.join(' ').trim() }]
    })
  }

  /**
   * @param file the table's only file, for the error
   * @throws MeshError ERR_TABLE_FILE if a doubt concerns a query with these columns
   */
  check(
    table: string,
    file: string | undefined,
    notices: readonly TableNotice[],
    columns?: ReadonlySet<string>,
  ): void {
    const [first, ...others] = this.judge(table, this.#refuses ? notices : [])
      .filter((notice) => notice.isDoubt === true && concerns(notice, columns))
      .map((notice) => ({ ...notice, table, file: notice.file ?? file ?? null }))
    if (first !== undefined) throw doubtError(first, others)
  }

  accepts(table: string, kind: string): boolean {
    return this.#settings[table]?.accept?.includes(kind) === true
  }
}

/** The last sentence of the next step of each doubt. */
export function whereSettingsGo(database: string, table: string): string {
  return `Settings go under databases.${database}.tables.${table} in the configuration file, and apply after a restart.`
}
