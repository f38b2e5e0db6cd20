/** Formats of dates in JSON, where only strings can be dates. */
import type { CellFormat } from '../columns/cell-formats.ts'
import { formatsOfDate } from '../columns/cell-formats.ts'

const DATE = '[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}'
const CLOCK = '[0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.][0-9]{1,6})?'

function iso(id: string, type: string, pattern: string): CellFormat {
  return {
    id,
    type,
    pattern: `${pattern} *`,
    check: (cell) => `TRY_CAST(${cell} AS ${type}) IS NOT NULL`,
    value: (cell) => cell,
    within: [],
  }
}

/** ISO 8601. Instants become TIMESTAMP in UTC. */
export const ISO_DATES: readonly CellFormat[] = [
  iso('date', 'DATE', DATE),
  iso('timestamp', 'TIMESTAMP', `${DATE}[ T]${CLOCK}`),
  {
    ...iso('instant', 'TIMESTAMPTZ', `${DATE}T${CLOCK}(?:Z|[+-][0-9]{2}(?::?[0-9]{2})?)`),
    type: 'TIMESTAMP',
    value: (cell) => `(CAST(${cell} AS TIMESTAMPTZ) AT TIME ZONE 'UTC')`,
  },
]

/** Dates with the day or the month first. A column that fits both formats is ambiguous. */
export const LOCAL_DATES: readonly CellFormat[] = ['%d-%m-%Y', '%m-%d-%Y'].flatMap((format) =>
  formatsOfDate(format, '[0-9]{1,2}-[0-9]{1,2}-[0-9]{4}'),
)
