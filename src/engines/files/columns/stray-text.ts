/** Finds the cells because of which a column of numbers, dates or booleans is text. */
import { areCategories, CURRENCY } from './categories.ts'
import { fits } from './cell-format.ts'
import { VALUE_FORMATS } from './cell-formats.ts'
import type { ColumnFacts } from './column-evidence.ts'
import { withPlainMinus } from './minus-signs.ts'
import { GAPS } from './number-formats.ts'

const NAMED_MAX = 3
/** Postal codes, phone numbers, hashes and other identifiers, which are text on purpose. */
const CODE =
  /^(?:0[0-9](?:[0-9][-0-9 ]*)?|(?=.*[a-f])[0-9a-f]{8,}|\+[0-9 ]{7,}|[0-9]+[eE][0-9]+|[0-9]{39,})$/
const QUANTITY = /^(?:-[0-9]{1,15}|[-+]?[0-9]{1,15}(?:[.,][0-9]{3})?[.,][0-9]{1,6})$/
const NUMBER = `[-+\u2212(]?[0-9][0-9.,${GAPS}]*[)]?`
/** A number with a currency, a unit, a sign that is not read, or digits beyond ASCII. */
const AMOUNT = new RegExp(
  `^(?:${[
    `[-+\u2212(]?(?:[A-Z]{0,2}\\p{Sc}|${CURRENCY})\\s?${NUMBER}`,
    `${NUMBER}(?:[-%‰\\p{Sc}]|\\p{Sc}[)]|%[)]|°[CF]?|[kmc][gml]|\\s\\p{L}{1,3})`,
    '[+][0-9]{1,3}(?:[.,][0-9]{3})*[.,][0-9]{1,6}|[+][0-9]+[.,][0-9]{1,6}',
    // Thousands and millions as letters, and in the groups of India.
    '-?[0-9]+[.,][0-9]+[kKMB]',
    '-?[0-9]{1,2}(?:,[0-9]{2})+,[0-9]{3}(?:[.][0-9]+)?',
    // Fortran's exponent.
    '[-+]?[0-9]*[.][0-9]+[dD][-+]?[0-9]{1,3}',
    // Dashes for the minus sign, and padding that is not trimmed.
    `(?:[\u2010-\u2014\uff0d]|- |[\t\u00a0\u200b\u200e]+)${NUMBER}`,
    `${NUMBER}[\t\u00a0\u200b\u200e]`,
    '-?[\uff10-\uff19\u0660-\u0669][\\p{Nd}.,]*',
  ].join('|')})$`,
  'u',
)

/** Returns some of these cells; none if text seems to be what the column is meant to have. */
export function strayTexts(facts: ColumnFacts): string[] {
  const strays = nonValues(facts)
  const distinct = [...new Set([...facts.examples.distinct, ...strays])]
  return strays.length === 0 || areCategories(distinct, facts.figures + facts.words) ? [] : strays
}

function nonValues({ figures, words, word, examples }: ColumnFacts): string[] {
  const { first, misfit } = examples
  const named = (cells: ReadonlyArray<string | null>): string[] =>
    [...new Set(cells.filter((cell) => cell !== null))].slice(0, NAMED_MAX)
  const amounts = first.filter((cell) => AMOUNT.test(cell))
  if (amounts.length * 2 > first.length) return named(amounts)
  if (figures === 0 || words * 2 > figures) return []
  const others = VALUE_FORMATS.map((format) =>
    first.filter((cell) => !fits(format, withPlainMinus(cell))),
  ).reduce((fewest, cells) => (cells.length < fewest.length ? cells : fewest))
  const cells = others.length > 0 || misfit === null || first.includes(misfit) ? others : [misfit]
  // Codes have no fractions, are never negative, and differ little in length.
  const quantities = first.filter((cell) => QUANTITY.test(withPlainMinus(cell)))
  const lengths = new Set(
    first.filter((cell) => /^[1-9][0-9]*$/.test(cell)).map(({ length }) => length),
  )
  const areCounts = lengths.size > 2 && others.length * 4 <= first.length
  if (areCounts || quantities.length * 4 >= first.length) return named([...cells, word])
  if ([...cells, word ?? ''].some((cell) => CODE.test(cell))) return []
  return named(others.length * 2 > first.length ? [word] : [...cells, word])
}
