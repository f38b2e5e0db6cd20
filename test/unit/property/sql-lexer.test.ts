/** Holds the lexer to PostgreSQL's scanner, token by token, and to what DuckDB makes of a text. */
import { type DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import fc from 'fast-check'
import { loadModule, scanSync, type ScanToken } from 'libpg-query'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { isMapping } from '../../../src/base/json-fields.ts'
import { type Dialect, SqlLexer, type TokenKind } from '../../../src/sql/lexer.ts'
import { calledNames, outlineSql } from '../../../src/sql/outline.ts'
import { stringValue } from '../../../src/sql/quoting.ts'
import { fromFirstToken, splitAtSemicolons } from '../../../src/sql/statements.ts'
import { runsOf } from '../../support/sweeps.ts'

interface Token {
  readonly kind: TokenKind
  readonly text: string
  readonly start: number
  readonly end: number
  readonly isClosed: boolean
}

function tokensOf(sql: string, dialect: Dialect): Token[] {
  const lexer = new SqlLexer(sql, dialect)
  const tokens: Token[] = []
  for (let kind = lexer.nextWithComments(); kind !== null; kind = lexer.nextWithComments()) {
    const { text, start, end, isClosed } = lexer
    tokens.push({ kind, text, start, end, isClosed })
  }
  return tokens
}

function textOf(pieces: readonly string[], maxLength: number): fc.Arbitrary<string> {
  return fc
    .array(fc.constantFrom(...pieces), { maxLength, size: 'max' })
    .map((parts) => parts.join(''))
}

const COMMENTS = ['--', '/*', '*/', '/**/', '\n', '\r']
const QUOTES = ["'", "''", '"', '""', '\\', "\\'", '$$', '$q$', '$é$', '$_1$', '$', "'\n'"]
const PREFIXED = ["E'", "e'", "U&'", 'u&"', "B'", "X'", "N'", "E'\\''", "'a'", '"a"']
const WORDS = ['a', 'E', 'x', 'u', 'é', '😀', 'a$', '_', '$1', '$a', '?']
const NUMBERS = ['1', '0', '.', '.5', '1e', '1e5', '1_0', '0x1F', '0b1']
const MARKS = [...'+-*/<>=~@#&:;,()[']
const SPACES = [' ', ' ', '\t', '\f', '\v', '\u00a0', '\u2003', '\u2028', '\ufeff']
const PIECES = [COMMENTS, QUOTES, PREFIXED, WORDS, NUMBERS, MARKS, SPACES].flat()

describe('the lexer and PostgreSQL', () => {
  beforeAll(() => loadModule())

  const KINDS: Readonly<Record<string, readonly TokenKind[]>> = {
    IDENT: ['word', 'name'],
    SCONST: ['string'],
    ICONST: ['number'],
    FCONST: ['number'],
    PARAM: ['parameter'],
    SQL_COMMENT: ['comment'],
    C_COMMENT: ['comment'],
  }

  /** The scanner's wrapper cannot report tokens with these characters. */
  const hasControl = (token: Token): boolean => /[\f\v]/.test(token.text)
  /** libpg-query reports comments, and so does not continue a string after one as servers do. */
  const continuesAfterComment = ({ kind, text }: Token): boolean =>
    kind === 'string' && /'\s*--[^]*[\n\r]\s*'/.test(text)

  function isRefused(token: Token, next: Token | undefined): boolean {
    if (!token.isClosed || /^(?:u&)?""$/i.test(token.text)) return true
    if (token.kind === 'string') return /^e'[^]*\\[ux\d]/i.test(token.text)
    if (token.kind !== 'number') return false
    const hasJunk = next?.start === token.end && /^[\w\u0080-\uffff]/.test(next.text)
    return hasJunk || /^0[xob]/.test(token.text) || next?.text.startsWith('$') === true
  }

  it('find the same tokens, and the same texts without an end', () => {
    let scanned = 0
    fc.assert(
      fc.property(textOf(PIECES, 10), (sql) => {
        const tokens = tokensOf(sql, 'postgres')
        if (sql === '' || tokens.some(hasControl) || tokens.some(continuesAfterComment)) return
        let theirs: readonly ScanToken[]
        try {
          theirs = scanSync(sql).tokens
        } catch {
          expect(tokens.some((token, index) => isRefused(token, tokens[index + 1]))).toBe(true)
          return
        }
        scanned++
        expect(tokens.every(({ isClosed }) => isClosed)).toBe(true)
        // The scanner reports the N of N'…' as a keyword.
        const ours = tokens.flatMap((token): Token[] =>
          /^n'/i.test(token.text)
            ? [
                { ...token, kind: 'word', text: token.text.slice(0, 1) },
                { ...token, text: token.text.slice(1) },
              ]
            : [token],
        )
        expect(ours.map(({ text }) => text)).toEqual(theirs.map(({ text }) => text))
        for (const [index, { kind }] of ours.entries())
          expect(KINDS[theirs[index]?.tokenName ?? ''] ?? [kind]).toContain(kind)
      }),
      { seed: 41, numRuns: runsOf(10_000) },
    )
    expect(scanned).toBeGreaterThan(runsOf(2_000))
  })
})

describe('the lexer and DuckDB', () => {
  let instance: DuckDBInstance
  let connection: DuckDBConnection
  beforeAll(async () => {
    instance = await DuckDBInstance.create(':memory:', { threads: '1' })
    connection = await instance.connect()
  })
  afterAll(() => {
    connection.closeSync()
    instance.closeSync()
  })

  interface Parsed {
    readonly statements: number
    readonly calls: readonly string[]
    readonly strings: readonly string[]
  }

  /** What DuckDB's parser finds in each text; null where it refuses. */
  async function parse(texts: readonly string[]): Promise<Array<Parsed | null>> {
    const reader = await connection.runAndReadAll(
      `SELECT json_serialize_sql(unnest(from_json($1, '["VARCHAR"]')))::VARCHAR`,
      [JSON.stringify(texts)],
    )
    return reader.getRows().map(([json]) => {
      // In `probe() 'text'` it is the name of a type, which the lexer need not tell from a call.
      if (String(json).includes('"type_name":"probe"')) return null
      const calls: string[] = []
      const strings: string[] = []
      const tree = JSON.parse(String(json).replaceAll('Infinity', '0'), (key, value: unknown) => {
        if (key === 'function_name' && value === 'probe') calls.push(value)
        if (key === 'literal' && isMapping(value) && value['kind'] === 'STRING')
          strings.push(value['text'] as string)
        return value
      }) as { readonly statements?: readonly unknown[] }
      const statements = tree.statements?.length
      return statements === undefined ? null : { statements, calls, strings }
    })
  }

  const UNICODE = ['\u00a0', '\u2003', '\u200b', '\u2060', '\u3000', '\ufeff']
  const inside = textOf([...COMMENTS, ...QUOTES, ...UNICODE, 'a', ';', ' ', ',probe(),'], 4)
  const around = (open: readonly string[], close: string): fc.Arbitrary<string> =>
    fc.tuple(fc.constantFrom(...open), inside).map(([first, text]) => first + text + close)
  const gap = fc
    .array(
      fc.oneof(
        fc.constantFrom(' ', '\n', '\r', '\f', ...UNICODE, "/*'*/", '/*"*/', '/*$$*/'),
        fc.oneof(around(['/*'], '*/'), around(['--'], '\n'), around(['--'], '\r')),
      ),
      { maxLength: 2 },
    )
    .map((parts) => parts.join(''))
  const string = fc.oneof(
    around(["'", "E'", "e'", "N'", "E'a'\n'", "E'a' --'\r'", "'a'\u00a0\n'"], "'"),
    around(['$$'], '$$'),
    around(['$q_$'], '$q_$'),
    around(['$q$'], '$q$'),
    around(['$_$'], '$_$'),
  )
  const item = fc.oneof(
    string,
    around(['"a'], '"'),
    around(['`a'], '`'),
    gap.map((between) => `probe${between}()`),
    textOf([...WORDS, ...NUMBERS, '+', '-', '*', '/', '--', '/*', '*/', '$$', 'probe()'], 3),
  )
  const query = fc
    .array(fc.tuple(fc.constantFrom(',', ',', ',', '+', ';SELECT '), gap, item, gap), {
      minLength: 1,
      maxLength: 3,
    })
    .map((items) => `SELECT 1${items.flat().join('')}`)

  it('find the same statements and calls, which the outline keeps', async () => {
    const texts = fc.sample(query, { seed: 42, numRuns: runsOf(8_000) })
    const parsed = await parse(texts)
    const outlines = await parse(texts.map((sql) => outlineSql(sql).text))
    for (const [index, sql] of texts.entries()) {
      const theirs = parsed[index]
      if (!theirs) continue
      const tokens = tokensOf(sql, 'duckdb').filter(({ kind }) => kind !== 'comment')
      const calls = tokens.filter(
        ({ text }, at) => text === 'probe' && tokens[at + 1]?.text === '(',
      )
      const parts = splitAtSemicolons(sql, 'duckdb')
      expect(
        {
          isClosed: tokens.every(({ isClosed }) => isClosed),
          statements: parts.filter((part) => fromFirstToken(part, 'duckdb') !== '').length,
          calls: calls.length,
          isCalled: calledNames(outlineSql(sql).tokens).has('probe'),
          isCalledInOutline: (outlines[index]?.calls.length ?? calls.length) > 0,
        },
        JSON.stringify(sql),
      ).toEqual({
        isClosed: true,
        statements: theirs.statements,
        calls: theirs.calls.length,
        isCalled: theirs.calls.length > 0,
        isCalledInOutline: theirs.calls.length > 0,
      })
    }
    expect(parsed.filter((found) => found !== null).length).toBeGreaterThan(runsOf(1_500))
  })

  it('read the same values from strings', async () => {
    const list = fc.array(fc.tuple(gap, string, gap), { minLength: 1, maxLength: 2 })
    const texts = fc
      .sample(list, { seed: 43, numRuns: runsOf(8_000) })
      .map((items) => `SELECT ${items.map((parts) => parts.join('')).join()}`)
    const parsed = await parse(texts)
    for (const [index, sql] of texts.entries()) {
      const theirs = parsed[index]
      if (!theirs) continue
      const tokens = tokensOf(sql, 'duckdb').filter(({ kind }) => kind !== 'comment')
      // A string may also be an alias, which is no value.
      if (tokens.slice(1).some(({ kind, text }) => kind !== 'string' && text !== ',')) continue
      const strings = tokens.filter(({ kind }) => kind === 'string')
      // `stringValue` follows PostgreSQL, where a backslash also escapes in a continuation.
      if (strings.some(({ text }) => /^e'[^]*[\n\r][^]*\\'/i.test(text))) continue
      // Where DuckDB replaces a Unicode space, it writes a space for each of its bytes.
      const joined = (value: string | null) => value?.replaceAll(/ +/g, ' ')
      expect(
        strings.map(({ text }) => joined(stringValue(text))),
        JSON.stringify(sql),
      ).toEqual(theirs.strings.map(joined))
    }
    expect(parsed.filter((found) => found !== null).length).toBeGreaterThan(runsOf(2_000))
  })
})

describe('the lexer', () => {
  it.each<Dialect>(['duckdb', 'postgres'])(
    'skips only white space in any text of %s',
    (dialect) => {
      fc.assert(
        fc.property(textOf([...PIECES, '\0', '\ud800'], 14), (sql) => {
          let rest = ''
          let at = 0
          for (const { start, end } of tokensOf(sql, dialect)) {
            expect(start >= at && end > start && end <= sql.length).toBe(true)
            rest += sql.slice(at, start)
            at = end
          }
          expect((rest + sql.slice(at)).trim()).toBe('')
        }),
        { seed: 44, numRuns: runsOf(3_000) },
      )
    },
  )

  // A quadratic scan of these would not end within the timeout.
  it.each(['/*', '+-', '*+', "'\n", "''--\n", '$a', '$a ', '\\', '1_', '"', '\u00a0', '$$\u00a0'])(
    'takes linear time for %j a million times',
    (piece) => {
      for (const opening of ['', "E'", '$tag$']) {
        const sql = opening + piece.repeat(1_000_000)
        const lexer = new SqlLexer(sql, 'duckdb')
        while (lexer.next() !== null);
        expect(lexer.end).toBe(sql.length)
      }
    },
  )
})
