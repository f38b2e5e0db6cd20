/** The shape of a statement: its text without the values, so that its runs can be counted. */
import { SqlLexer } from './lexer.ts'

export interface Shape {
  /** Equal for statements that differ only in values, comments, spacing and the case of words. */
  readonly key: string
  /** The statement on one line, with `?` for each value and `…` for each list of values. */
  readonly text: string
}

interface Piece {
  readonly text: string
  /** The word in upper case; empty for other tokens. */
  readonly keyword: string
  readonly isOperator: boolean
  readonly isAfterGap: boolean
}

const VALUE = '?'
const OPENING: ReadonlySet<string> = new Set(['(', '['])
const CLOSING: ReadonlySet<string> = new Set([')', ']'])
const CONSTANTS: ReadonlySet<string> = new Set(['TRUE', 'FALSE', 'NULL'])
/** After these words a sign belongs to the number. After other words it adds or subtracts. */
const BEFORE_OPERAND: ReadonlySet<string> = new Set(
  'SELECT WHERE HAVING ON AND OR BETWEEN WHEN THEN ELSE LIMIT OFFSET'.split(' '),
)

/** Takes any text, also one that is cut off in the middle of a string or a list. */
export function shapeOf(sql: string): Shape {
  const pieces = withoutLists(piecesOf(sql))
  while (pieces.at(-1)?.text === ';') pieces.pop()
  return {
    key: pieces.map(({ text, keyword }) => (keyword === '' ? text : ` ${keyword} `)).join(''),
    text: pieces
      .map(({ text, isAfterGap }, index) => (isAfterGap && index > 0 ? ` ${text}` : text))
      .join(''),
  }
}

function piecesOf(sql: string): Piece[] {
  const lexer = new SqlLexer(sql, 'unknown')
  const pieces: Piece[] = []
  for (let end = 0; lexer.next() !== null; end = lexer.end) {
    const { kind, text, keyword } = lexer
    const sign = kind === 'number' && endsInSign(pieces) ? pieces.pop() : undefined
    const isAfterGap = sign?.isAfterGap ?? lexer.start > end
    const isValue =
      kind === 'string' ||
      kind === 'number' ||
      kind === 'parameter' ||
      text === VALUE ||
      // The NULL of IS NULL and NOT NULL is no value.
      (CONSTANTS.has(keyword) && expectsOperand(pieces.at(-1)))
    pieces.push(
      isValue
        ? { text: VALUE, keyword: '', isOperator: false, isAfterGap }
        : { text, keyword, isOperator: kind === 'operator', isAfterGap },
    )
  }
  return pieces
}

function endsInSign(pieces: readonly Piece[]): boolean {
  const last = pieces.at(-1)?.text
  return (last === '-' || last === '+') && expectsOperand(pieces.at(-2))
}

function expectsOperand(before: Piece | undefined): boolean {
  if (before === undefined) return false
  const { text, keyword, isOperator } = before
  return isOperator || text === ',' || OPENING.has(text) || BEFORE_OPERAND.has(keyword)
}

/** Folds the values after IN, those of an array, and the rows after VALUES. */
function withoutLists(pieces: readonly Piece[]): Piece[] {
  const kept: Piece[] = []
  let next = 0
  for (const [at, piece] of pieces.entries()) {
    if (at < next) continue
    const before = pieces[at - 1]?.keyword
    const isRows = piece.text === '(' && before === 'VALUES'
    const isList = piece.text === '[' || (piece.text === '(' && before === 'IN')
    if (!isRows && !(isList && beginsWithValue(pieces, at))) {
      kept.push(piece)
      continue
    }
    kept.push({ ...piece, text: piece.text === '[' ? '[…]' : '(…)' })
    next = afterBrackets(pieces, at)
    while (isRows && pieces[next]?.text === ',' && (pieces[next + 1]?.text ?? '(') === '(')
      next = afterBrackets(pieces, next + 1)
  }
  return kept
}

/** The first item may be a row of values, as in `IN ((1, 2), (3, 4))`. */
function beginsWithValue(pieces: readonly Piece[], opening: number): boolean {
  const first = pieces[opening + 1]?.text ?? ''
  return (OPENING.has(first) ? pieces[opening + 2]?.text : first) === VALUE
}

/** Returns the position after the bracket that closes the one at `opening`, or the end. */
function afterBrackets(pieces: readonly Piece[], opening: number): number {
  let depth = 0
  for (let at = opening; at < pieces.length; at++) {
    const text = pieces[at]?.text ?? ''
    if (OPENING.has(text)) depth++
    else if (CLOSING.has(text) && --depth === 0) return at + 1
  }
  return pieces.length
}
