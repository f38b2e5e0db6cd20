/**
 * The notices about the type of a column. They have no counts, so that they stay the same while a
 * file grows.
 */
import type { TableNotice } from '../../file-tables.ts'
import type { CellFormat, DecimalSign } from './cell-format.ts'
import type { ColumnFacts } from './column-evidence.ts'
import type { OpenQuestion } from './column-readings.ts'
import { MISREAD_ZONE, typeFamily } from './type-cuts.ts'

type Text = Pick<TableNotice, 'kind' | 'message' | 'nextStep' | 'isDoubt'>

function about(column: string, text: Text): TableNotice {
  return { ...text, file: null, line: null, column }
}

const SET_DECIMAL = 'Set decimal of the table to the sign before the decimals: . or ,'

/** Reports a column that stays text because two readings fit. */
export function openNotice(column: string, question: OpenQuestion): TableNotice {
  const doubt = (kind: string, reason: string, nextStep: string): TableNotice =>
    about(column, { kind, message: `Column ${column} stays text: ${reason}.`, nextStep })
  if (question === 'code')
    return doubt(
      'ambiguous-numbers',
      'its groups of three digits may be thousands, or phone numbers, codes or addresses',
      `Set types.${column} of the table to BIGINT or VARCHAR.`,
    )
  return question === 'decimal sign'
    ? doubt(
        'ambiguous-numbers',
        '1.234 or 1,234 may have three decimals or be thousands',
        SET_DECIMAL,
      )
    : doubt(
        'ambiguous-dates',
        'its dates may have the day or the month first',
        'Set dateFormat of the table, for example to %d/%m/%Y or %m/%d/%Y.',
      )
}

/** Reports the reading that was assumed for a column. */
export function assumedNotice(
  column: string,
  question: OpenQuestion,
  { id, date = '', decimal }: CellFormat,
): TableNotice {
  const doubt = (kind: string, assumed: string, nextStep: string): TableNotice =>
    about(column, { kind, message: `Column ${column} ${assumed}.`, nextStep })
  const setFormat = `Set dateFormat of the table to ${date}, or to the format that the dates have.`
  if (question === 'century')
    return doubt(
      'two-digit-years',
      `has years of two digits: its dates were read as ${date}, from 1969 to 2068`,
      `If a year may be earlier, write four digits, or set types.${column} of the table to VARCHAR.`,
    )
  if (question === 'date order')
    return doubt(
      'ambiguous-dates',
      `was read as ${date}, although a file has only dates that may have the day or the month first`,
      setFormat,
    )
  const assumed = id.startsWith('grouped')
    ? `1${decimal === '.' ? ',' : '.'}250 was read as 1250, but may have three decimals`
    : `1${decimal ?? '.'}250 was read with three decimals, but may be 1250`
  const notice = doubt(
    'ambiguous-numbers',
    `has numbers with two readings: ${assumed}`,
    SET_DECIMAL,
  )
  return question === 'likely thousands' ? { ...notice, isDoubt: false } : notice
}

export function assumedSignNotice(column: string, sign: DecimalSign): TableNotice {
  return about(column, {
    kind: 'ambiguous-numbers',
    message: `Column ${column} has numbers with two readings, like 1.250 or 1,250: "${sign}" was taken for the decimal sign.`,
    nextStep: SET_DECIMAL,
  })
}

export function bracketsNotice(column: string): TableNotice {
  return about(column, {
    kind: 'ambiguous-numbers',
    message: `Column ${column} stays text: all its numbers are in brackets, and may be negative or labels.`,
    nextStep: `Set types.${column} of the table to DOUBLE for negative numbers, or to VARCHAR.`,
  })
}

export function twinsNotices(column: string, facts: ColumnFacts): TableNotice[] {
  const { twins } = facts.examples
  if (twins === null) return octoberNotices(column, facts)
  return [
    about(column, {
      kind: 'merged-values',
      message: `Column ${column} has "${twins.join('" and "')}", which were read as the same number.`,
      nextStep: `Set types.${column} of the table to VARCHAR for versions or codes, or to DOUBLE.`,
    }),
  ]
}

function octoberNotices(column: string, { formats, paddedScale }: ColumnFacts): TableNotice[] {
  if (paddedScale === 0 || formats?.includes('year and month') !== true) return []
  return [
    about(column, {
      kind: 'merged-values',
      message: `Column ${column} may have years and months, but was read as numbers: 2024.10 is the same as 2024.1.`,
      nextStep: `Set types.${column} of the table to VARCHAR for months, or to DOUBLE.`,
    }),
  ]
}

export function strayNotice(column: string, cells: readonly string[]): TableNotice {
  return about(column, {
    kind: 'stray-text',
    message: `Column ${column} would sort and compare as text, because of cells such as "${cells.join('", "')}".`,
    nextStep: `Correct or empty these cells, or set types.${column} of the table: VARCHAR keeps the text.`,
  })
}

export function marksNotices(column: string, marks: readonly string[]): TableNotice[] {
  const written = marks.filter((mark) => mark !== '').map((mark) => `"${mark}"`)
  if (written.length === 0) return []
  return [
    about(column, {
      kind: 'missing-marks',
      message: `Column ${column} has null where the file has ${written.join(' or ')}.`,
      nextStep: `To keep the cells as text, set types.${column} of the table to VARCHAR.`,
    }),
  ]
}

export function roundedNotice(column: string, type: string): TableNotice {
  return about(column, {
    kind: typeFamily(type) === 'number' ? 'rounded-numbers' : 'cut-times',
    message: `Column ${column} has values that its type ${type} rounds or cuts.`,
    nextStep: `Set types.${column} of the table to a type that keeps them, or remove that setting.`,
  })
}

export function zoneNotices(
  column: string,
  { cuts }: ColumnFacts,
  format: CellFormat | null,
): TableNotice[] {
  if (format?.date?.includes('%Z') !== true || !cuts.includes(MISREAD_ZONE.id)) return []
  return [
    about(column, {
      kind: 'ambiguous-dates',
      message: `Column ${column} has a zone whose letters were not read in their usual meaning, such as BST as Bangladesh or AST as Alaska.`,
      nextStep: 'Export the times with offsets, or with zones such as Europe/London.',
    }),
  ]
}

export function oneAnswerNotice(column: string, answer: string): TableNotice {
  return about(column, {
    kind: 'kept-as-text',
    message: `Column ${column} stays text: its only value is "${answer}", which may be a code.`,
    nextStep: `If it is a truth value, set types.${column} of the table to BOOLEAN.`,
  })
}

export function longNumbersNotice(column: string): TableNotice {
  return about(column, {
    kind: 'kept-as-text',
    message: `Column ${column} is text: no type of numbers keeps all its digits.`,
    nextStep: `To round them, set types.${column} of the table to DOUBLE.`,
  })
}

const LONG_TIMES = {
  kind: 'kept-as-text',
  reason: 'no type keeps both the fractions of seconds and the zones of its times',
}

/** Why a column stays text, by the id of the first format that fits it. */
const REASONS: Readonly<Record<string, { kind: string; reason: string }>> = {
  'long time': LONG_TIMES,
  'long instant': LONG_TIMES,
  'long timestamp': { ...LONG_TIMES, reason: 'no type keeps all digits of its times' },
  'any zone': {
    kind: 'mixed-zones',
    reason: 'some of its times have an offset from UTC, and others have none',
  },
  'any date': {
    kind: 'mixed-dates',
    reason: 'its dates differ in format, such as the day first in some and the month in others',
  },
  'any number': {
    kind: 'kept-as-text',
    reason:
      'a number would lose a leading zero, a plus sign or digits, or its cells differ in notation',
  },
}

/** Explains why a column is text although all its values look like figures. */
export function textNotices(column: string, facts: ColumnFacts): TableNotice[] {
  const { formats, figures, words } = facts
  const known = formats?.map((id) => REASONS[id]).find(Boolean)
  if (figures === 0 || words > 0) return []
  const { reason, kind } = known ?? {
    kind: 'kept-as-text',
    reason: 'no one format of numbers, dates or times fits all its cells',
  }
  const { misfit } = facts.examples
  const where = misfit === null || kind !== 'kept-as-text' ? '' : ` See "${misfit}".`
  return [
    about(column, {
      kind,
      message: `Column ${column} stays text: ${reason}.${where}`,
      nextStep: `Correct the cells, or set types.${column} of the table: VARCHAR keeps the text.`,
    }),
  ]
}
