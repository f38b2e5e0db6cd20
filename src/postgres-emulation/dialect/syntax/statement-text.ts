/**
 * The text of a statement, which is changed token by token, so that everything else stays as the
 * client wrote it. Positions count bytes, as those of PostgreSQL's parser do.
 */
import { type Token, tokenize } from '../../../sql/tokens.ts'

export type { Token }

interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
}

/** Words before a parenthesis that is not the argument list of a function. */
const BEFORE_PARENTHESIS = new Set(
  'select where and or not in then else when case on by having limit offset distinct any all some from as between like ilike is union except intersect values returning using with exists'.split(
    ' ',
  ),
)

export class StatementText {
  readonly #bytes: string
  readonly tokens: readonly Token[]
  readonly #edits: Edit[] = []

  constructor(sql: string) {
    this.#bytes = Buffer.from(sql).toString('latin1')
    this.tokens = tokenize(this.#bytes)
  }

  get isChanged(): boolean {
    return this.#edits.length > 0
  }

  /** Index of the token at a position of the parser; -1 if none begins there. */
  at(position: number): number {
    let low = 0
    let high = this.tokens.length - 1
    while (low <= high) {
      const middle = (low + high) >> 1
      const { start } = this.tokens[middle] as Token
      if (start === position) return middle
      if (start < position) low = middle + 1
      else high = middle - 1
    }
    return -1
  }

  /** Returns a token's `Token.text`; empty before the first token and after the last. */
  text(index: number): string {
    return this.tokens[index]?.text ?? ''
  }

  /** Inserts before the token. Insertions at the same position keep their order. */
  before(index: number, text: string): void {
    const { start } = this.tokens[index] as Token
    this.#edits.push({ start, end: start, text: latin1(text) })
  }

  after(index: number, text: string): void {
    const { end } = this.tokens[index] as Token
    this.#edits.push({ start: end, end, text: latin1(text) })
  }

  /** Replaces the tokens from `first` to `last`, both included. */
  replace(first: number, last: number, text: string): void {
    const { start } = this.tokens[first] as Token
    this.#edits.push({ start, end: (this.tokens[last] as Token).end, text: latin1(text) })
  }

  /** The token as it was written. */
  written(index: number): string {
    return this.writtenFrom(index, index)
  }

  /** The text from one token to another, both included, without changes. */
  writtenFrom(first: number, last: number): string {
    const { start } = this.tokens[first] as Token
    const { end } = this.tokens[last] as Token
    return Buffer.from(this.#bytes.slice(start, end), 'latin1').toString()
  }

  /** The text from one token to another, both included, with its changes. */
  changedFrom(first: number, last: number): string {
    return this.#changed((this.tokens[first] as Token).start, (this.tokens[last] as Token).end)
  }

  /** Returns the index of the matching parenthesis or bracket. */
  matching(index: number): number {
    const step = this.text(index) === '(' || this.text(index) === '[' ? 1 : -1
    let depth = 0
    for (let at = index; at >= 0 && at < this.tokens.length; at += step) {
      const { kind, text } = this.tokens[at] as Token
      if (kind !== 'mark') continue
      if (text === '(' || text === '[') depth += step
      else if (text === ')' || text === ']') depth -= step
      if (depth === 0) return at
    }
    return index
  }

  /** Returns the first token of the operand that ends before `end`, such as the operand of `::`. */
  operandStart(end: number): number {
    let at = end - 1
    for (;;) {
      const { kind, text } = this.tokens[at] as Token
      if (kind === 'mark' && (text === ')' || text === ']')) {
        at = this.matching(at)
        const before = this.tokens[at - 1]
        const isCall =
          before !== undefined &&
          (before.kind === 'name' ||
            before.text === ']' ||
            (before.kind === 'word' && !BEFORE_PARENTHESIS.has(before.text)))
        if (!isCall) return at
        at--
        continue
      }
      if (kind === 'word' && text === 'end') at = this.#caseOf(at)
      if (this.text(at - 1) === '.') at -= 2
      else if (this.text(at - 1) === '::') at -= 2
      else return at
    }
  }

  /** Last token of the operand that begins at `start`, with its casts. */
  operandEnd(start: number): number {
    let at = start
    if (this.text(at) === '(') at = this.matching(at)
    for (;;) {
      const next = this.text(at + 1)
      if (next === '.' || next === '::') at += 2
      else if (next === '(' || next === '[') at = this.matching(at + 1)
      else return at
    }
  }

  #caseOf(end: number): number {
    let depth = 0
    for (let at = end; at >= 0; at--) {
      const { kind, text } = this.tokens[at] as Token
      if (kind !== 'word') continue
      if (text === 'end') depth++
      else if (text === 'case' && --depth === 0) return at
    }
    return end
  }

  /** Returns the edits that take effect, in order. An edit inside a replaced range does not. */
  #applied(): Edit[] {
    const edits = this.#edits.toSorted(byPosition)
    let at = 0
    return edits.filter(({ start, end }) => {
      const isApplied = start >= at
      if (isApplied) at = end
      return isApplied
    })
  }

  /**
   * Returns a function that maps a position in the changed text to the client's statement, for
   * errors. Both count characters. The function retains only the two texts and the edits' sizes.
   */
  origins(): (position: number) => number {
    const edits = this.#applied().map(({ start, end, text }) => ({
      start,
      end,
      added: text.length,
    }))
    const bytes = this.#bytes
    const changed = this.toString()
    return (position) => {
      let left = Buffer.byteLength(changed.slice(0, position))
      let at = 0
      for (const { start, end, added } of edits) {
        if (left < start - at) break
        left -= start - at
        at = start
        if (left < added) {
          left = 0
          break
        }
        left -= added
        at = end
      }
      return Buffer.from(bytes.slice(0, at + left), 'latin1').toString().length
    }
  }

  toString(): string {
    return this.#changed(0, this.#bytes.length)
  }

  #changed(from: number, to: number): string {
    const parts: string[] = []
    let at = from
    for (const { start, end, text } of this.#applied()) {
      if (start < from || end > to) continue
      parts.push(this.#bytes.slice(at, start), text)
      at = end
    }
    parts.push(this.#bytes.slice(at, to))
    return Buffer.from(parts.join(''), 'latin1').toString()
  }
}

/** Reads a name within a text, such as `'public."Orders"'`. */
export function nameParts(name: string): string[] {
  const parts = tokenize(name).filter(({ kind }) => kind !== 'mark')
  return parts.map(({ text }) => text)
}

/** Sorts insertions before replacements at the same place, and wide replacements before narrow. */
function byPosition(a: Edit, b: Edit): number {
  return a.start - b.start || Number(a.end > a.start) - Number(b.end > b.start) || b.end - a.end
}

function latin1(text: string): string {
  return Buffer.from(text).toString('latin1')
}
