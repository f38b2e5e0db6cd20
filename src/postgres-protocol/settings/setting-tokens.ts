/** The tokens of a statement about settings, with their quotes and escapes decoded. */
import type { SqlLexer } from '../../sql/lexer.ts'
import { fold } from '../../sql/names.ts'
import { nameValue, stringValue, withoutUnicodeEscapes } from '../../sql/quoting.ts'
import { SettingError } from './setting-error.ts'

interface Token {
  readonly kind: 'word' | 'name' | 'text' | 'number' | 'parameter' | 'mark'
  readonly text: string
  /** Whether it is a string in single quotes, with no prefix and nothing to decode. */
  readonly isBare?: boolean
}

export class SettingTokens {
  readonly #tokens: readonly Token[]
  /** The index of the next token. */
  at = 0

  /** Holds the tokens after the lexer's current one. */
  constructor(lexer: SqlLexer) {
    this.#tokens = remainingTokens(lexer)
  }

  get isAtEnd(): boolean {
    return this.at >= this.#tokens.length
  }

  peek(): Token | undefined {
    return this.#tokens[this.at]
  }

  take(): Token | undefined {
    return this.#tokens[this.at++]
  }

  /** Whether the token `ahead` positions after the next one is this word. */
  isWord(ahead: number, word: string): boolean {
    const token = this.#tokens[this.at + ahead]
    return token?.kind === 'word' && fold(token.text) === word
  }

  takeWord(word: string): boolean {
    return this.takeWords(word)
  }

  /** Takes all of the words or none. */
  takeWords(...words: readonly string[]): boolean {
    if (!words.every((word, index) => this.isWord(index, word))) return false
    this.at += words.length
    return true
  }

  /** Takes the name of a function, a schema or a type, with or without quotes. */
  takeName(name: string): boolean {
    const token = this.#tokens[this.at]
    if (token?.kind !== 'name' || token.text !== name) return this.takeWord(name)
    this.at++
    return true
  }

  takeMark(mark: string): boolean {
    const token = this.#tokens[this.at]
    if (token?.kind !== 'mark' || token.text !== mark) return false
    this.at++
    return true
  }

  mistake(): SettingError {
    const near = this.#tokens[this.at]
    return new SettingError(
      '42601',
      near === undefined
        ? 'syntax error at end of input'
        : `syntax error at or near "${near.text}"`,
    )
  }
}

function remainingTokens(lexer: SqlLexer): Token[] {
  const tokens: Token[] = []
  let lastEnd = 0
  while (lexer.next() !== null) {
    const last = lexer.start === lastEnd ? tokens.at(-1) : undefined
    const token = tokenAt(lexer)
    // A number takes the sign and the unit that touch it: -5ms.
    const isSigned = last?.kind === 'mark' && /^[+-]$/.test(last.text) && token.kind === 'number'
    if (isSigned || (last?.kind === 'number' && token.kind === 'word'))
      tokens[tokens.length - 1] = { kind: 'number', text: last.text + token.text }
    else tokens.push(token)
    lastEnd = lexer.end
  }
  while (tokens.at(-1)?.text === ';' && tokens.at(-1)?.kind === 'mark') tokens.pop()
  return tokens
}

/** Converts the lexer's token. Anything that is neither a name nor a value becomes a mark. */
function tokenAt(lexer: SqlLexer): Token {
  const { kind, text, isClosed } = lexer
  if (kind === 'word' || kind === 'number' || kind === 'parameter') return { kind, text }
  const isUnicode = fold(text.slice(0, 2)) === 'u&'
  const quoted = isUnicode ? text.slice(2) : text
  const isName = kind === 'name' && quoted.startsWith('"') && quoted !== '""'
  if (!isClosed || (!isName && kind !== 'string')) return { kind: 'mark', text }
  const body = isName ? nameValue(quoted) : stringValue(quoted)
  const value = isUnicode && body !== null ? withoutUnicodeEscapes(body, takeEscape(lexer)) : body
  if (value === null) return { kind: 'mark', text }
  return { kind: isName ? 'name' : 'text', text: value, isBare: text === `'${value}'` }
}

/** Takes the clause `UESCAPE '!'` if it follows, and returns its character. */
function takeEscape(lexer: SqlLexer): string | undefined {
  const { end } = lexer
  const isClause = lexer.next() === 'word' && lexer.keyword === 'UESCAPE'
  const escape = isClause && lexer.next() === 'string' ? stringValue(lexer.text) : null
  if (escape?.length === 1) return escape
  lexer.end = end
  return undefined
}
