/**
 * Finds passwords, keys and tokens in SQL, so that no log shows them. The text need not parse, and
 * may be cut anywhere. Where the end of a secret is in doubt, more is masked. A value counts as a
 * secret by the name beside it, so `SELECT 'hunter2'` has none.
 */
import { SqlLexer, type TokenKind } from './lexer.ts'

const MASK = '***'
const QUOTED_MASK = `'${MASK}'`
/** A longer text that mentions a secret counts as holding one, and is not scanned. */
const SCANNED_CHARS_MAX = 1 << 16

/** Endings of the names that stand before a secret. */
const NAMES =
  'pass(?:word|wd|phrase)(?:_?(?:hash|digest))?|pwd|secret|token|credentials?|connection_string|' +
  '(?:access|account|api|auth|encryption|master|private|secret|signing)[_-]?key'
/** Names that stand before a secret only in URLs and HTTP headers. */
const HTTP_NAMES = 'authorization|signature|[?&]sig'
/** Functions with a key or a password among their arguments. */
const FUNCTIONS = '(?:en|de|\\b)crypt(?:_iv|_bytea)?|hmac|add_parquet_key'

/** Every text with a secret matches. Most statements do not, and are never scanned. */
const HINT =
  /pass[wp]|pwd|secret|token|credential|connection_s|key\b|key_id|crypt|hmac|identified|authorization|sig[n=]|:\/\//i
const SECRET_NAME = new RegExp(`(?:${NAMES}|^identified)$`, 'i')
/** In queries these are ordinary columns; in settings and options they name secrets. */
const KEY_NAME = /key(?:_id)?$/i
const PASSWORD_NAME = /pass(?:word|wd|phrase)/i
const SECRET_FUNCTION = new RegExp(`(?:${FUNCTIONS})$`, 'i')
/** A string that names a setting, a header or a path in JSON: `set_config('app.password', …)`. */
const NAMING_STRING = new RegExp(`^'[\\w.,{-]{0,64}(?:${NAMES}|${HTTP_NAMES})\\}?'$`, 'i')
/** Text within a literal that a secret follows: `password=`, `"token": ` or SQL's `PASSWORD '`. */
const BEFORE_INNER_SECRET = new RegExp(
  String.raw`(?:${NAMES}|${HTTP_NAMES})(?:["'\\]{0,3}\s*(?::=|=>|[=:]|%3D)\s*|\s+\w+(?:\(\d+\))?\s*:=\s*|` +
    String.raw`(?:\s+to)?\s*(?=(?:e|u&)?(?:\\?'|\$))(?<=\s)|\s+(?=["%]|$)|\s*(?='|/\*|--))|` +
    String.raw`(?:${FUNCTIONS})\s*\((?=.)`,
  'gi',
)
/** A value without quotes, up to the white space that ends it. */
const PLAIN_VALUE = /[^\s'"\\{$]+(?=\s|$)/y
const URL_USER = /:\/\/[^\s:/'[]*:/g
const URL_REST = /(?:[^\s']|'')*/y

/** Words that mark a query or a table's definition, where a bare word is a column or a type. */
const QUERY_WORDS: ReadonlySet<string> = new Set(
  'SELECT INSERT UPDATE DELETE MERGE FROM TABLE VIEW INDEX FUNCTION PROCEDURE POLICY'.split(' '),
)
/** Words between a name and its value. */
const LINK_WORDS: ReadonlySet<string> = new Set(
  'TO BY IS IN NOT LIKE ILIKE SIMILAR DEFAULT'.split(' '),
)
/** Options of DuckDB's CREATE SECRET whose values are no secrets. */
const PUBLIC_OPTIONS: ReadonlySet<string> = new Set(
  'TYPE PROVIDER SCOPE REGION ENDPOINT URL_STYLE HOST PORT DATABASE USER'.split(' '),
)

/** A part of the text, and what to show in its place. */
interface Secret {
  readonly start: number
  readonly end: number
  readonly shown: string
}

/** A secret that the statement uses, but that its text does not have. */
const UNSHOWN: Secret = { start: 0, end: 0, shown: '' }

interface Token {
  readonly kind: TokenKind
  readonly text: string
  readonly keyword: string
  readonly start: number
  readonly end: number
  readonly isClosed: boolean
}

/** Replaces each secret by `***`. */
export function maskSecrets(sql: string): string {
  return HINT.test(sql) ? replace(sql, new SecretFinder(sql).find()) : sql
}

/** Whether the statement has a secret, or takes one as a parameter. */
export function holdsSecret(sql: string): boolean {
  if (!HINT.test(sql)) return false
  return sql.length > SCANNED_CHARS_MAX || new SecretFinder(sql).find().length > 0
}

/**
 * Masks a text, and each of its literals that `twin` does not show. The twin is the same statement
 * in another dialect, where a secret may be known that the text does not reveal as one.
 */
export function maskSecretsOfBoth(sql: string, twin: string): string {
  if (twin === sql || !holdsSecret(twin)) return maskSecrets(sql)
  const shown = new Set(literalsOf(maskSecrets(twin)).map(({ text }) => text))
  const own = maskSecrets(sql)
  const hidden = literalsOf(own).filter(({ text }) => !shown.has(text))
  return replace(
    own,
    hidden.map(({ start, end }) => ({ start, end, shown: QUOTED_MASK })),
  )
}

function literalsOf(sql: string): Token[] {
  return tokensOf(sql).filter(({ kind }) => kind === 'string' || kind === 'number')
}

function tokensOf(sql: string): Token[] {
  const lexer = new SqlLexer(sql, 'unknown')
  const tokens: Token[] = []
  for (let kind = lexer.nextWithComments(); kind !== null; kind = lexer.nextWithComments()) {
    const { text, keyword, start, end, isClosed } = lexer
    tokens.push({ kind, text, keyword, start, end, isClosed })
  }
  return tokens
}

/** @param secrets in the order of their starts */
function replace(sql: string, secrets: readonly Secret[]): string {
  let masked = ''
  let from = 0
  for (const { start, end, shown } of secrets) {
    if (start >= from) masked += sql.slice(from, start) + shown
    from = Math.max(from, end)
  }
  return masked + sql.slice(from)
}

class SecretFinder {
  readonly #sql: string
  readonly #tokens: Token[] = []
  readonly #found: Secret[] = []
  #at = 0
  #isQuery = false
  /** True in the list of columns of an INSERT, or of `SET (…) =`. */
  #isInColumns = false
  /** True once any further string of the statement may be a secret. */
  #masksStrings = false

  constructor(sql: string) {
    this.#sql = sql
  }

  /** Returns the secrets by their start. They may overlap. */
  find(): Secret[] {
    for (const token of tokensOf(this.#sql))
      if (token.kind === 'comment') this.#searchInside(token)
      else this.#tokens.push(token)
    for (let token = this.#take(); token !== undefined; token = this.#take()) this.#read(token)
    this.#maskApart()
    this.#searchUrls()
    return this.#found.sort((one, other) => one.start - other.start || other.end - one.end)
  }

  get #next(): Token | undefined {
    return this.#tokens[this.#at]
  }

  #take(): Token | undefined {
    return this.#tokens[this.#at++]
  }

  #read(token: Token): void {
    const { kind, text, keyword } = token
    if (text === ';') this.#isQuery = this.#isInColumns = this.#masksStrings = false
    else if (kind === 'string') this.#readString(token)
    else if (kind === 'name' && this.#masksStrings && !this.#isQuery) this.#maskLiteral(token)
    else if (kind === 'name') {
      this.#searchInside(token)
      this.#readName(text.slice(1, -1))
    } else if (keyword === 'SECRET' && this.#isDefinition()) this.#masksStrings = true
    else if (kind === 'word') {
      this.#isQuery ||= QUERY_WORDS.has(keyword)
      if (keyword === 'OPTIONS' && this.#next?.text === '(') this.#isQuery = false
      else if (keyword === 'INSERT' || (keyword === 'SET' && this.#next?.text === '('))
        this.#isInColumns = true
      else if (keyword === 'VALUES' || keyword === 'SELECT') this.#isInColumns = false
      this.#readName(text)
    }
  }

  /**
   * Masks all strings of a statement whose password stands apart from its name: in a row, in a
   * list of columns, as an argument, or behind CASE.
   */
  #maskApart(): void {
    let strings: Token[] = []
    let depth = 0
    let isApart = false
    for (const [at, token] of this.#tokens.entries()) {
      const next = this.#tokens[at + 1]
      depth += nesting(token)
      if (token.kind === 'string') strings.push(token)
      else if (next !== undefined && PASSWORD_NAME.test(token.text))
        isApart ||= (depth > 0 && endsValue(next)) || this.#tokens[at + 2]?.keyword === 'CASE'
      if (token.text !== ';' && next !== undefined) continue
      for (const { start, end } of isApart ? strings : [])
        this.#found.push({ start, end, shown: QUOTED_MASK })
      strings = []
      isApart = false
    }
  }

  /** Whether the word just read says what kind of object is created or dropped. */
  #isDefinition(): boolean {
    const before = this.#tokens[this.#at - 2]?.keyword ?? ''
    return ['CREATE', 'REPLACE', 'PERSISTENT', 'TEMPORARY', 'TEMP', 'DROP'].includes(before)
  }

  #readName(name: string): void {
    if (this.#next?.text === '(' && SECRET_FUNCTION.test(name)) this.#maskExpression()
    else if (SECRET_NAME.test(name) || (!this.#isQuery && KEY_NAME.test(name))) {
      if (this.#isInColumns) this.#maskFurtherStrings()
      else this.#readValue()
    }
  }

  #readString(token: Token): void {
    const before = this.#tokens[this.#at - 2]?.keyword ?? ''
    if (this.#masksStrings && !PUBLIC_OPTIONS.has(before)) this.#maskLiteral(token)
    else if (this.#isNamedAfter()) this.#maskLiteral(token)
    else if (NAMING_STRING.test(token.text)) this.#readNamedValue()
    else if (this.#searchInside(token)) {
      // The secret may go on outside of the literal: after a stray quote, or in a concatenation.
      if (this.#goesOn(token)) this.#maskToEnd(token.end, '')
      else if (this.#next?.text === '||' || /%[Ls]/.test(token.text)) this.#maskFurtherStrings()
    }
  }

  /** Masks the value after a string that names a secret: a setting, a header or a key of JSON. */
  #readNamedValue(): void {
    // On DuckDB, `current_setting()` is replaced by its value, which a plan would show.
    if (this.#tokens[this.#at - 3]?.keyword === 'CURRENT_SETTING') this.#found.push(UNSHOWN)
    if (![',', ':', '='].includes(this.#next?.text ?? '')) return
    this.#at++
    this.#maskExpression()
  }

  /** Whether the name of a secret follows the value: `'…' AS password`, `'…' = password`. */
  #isNamedAfter(): boolean {
    if (this.#next?.keyword !== 'AS' && this.#next?.text !== '=') return false
    const isQualified = this.#tokens[this.#at + 2]?.text === '.'
    return SECRET_NAME.test(
      this.#tokens[this.#at + (isQualified ? 3 : 1)]?.text.replaceAll('"', '') ?? '',
    )
  }

  /** The values may also be parameters, so the statement holds a secret even without a string. */
  #maskFurtherStrings(): void {
    this.#masksStrings = true
    this.#found.push(UNSHOWN)
  }

  /** Masks the value that follows the name of a secret. */
  #readValue(): void {
    let isAssigned = false
    for (let link = this.#next; link !== undefined && isLink(link); link = this.#next) {
      isAssigned ||= link.text === '='
      this.#at++
    }
    const value = this.#next
    if (value === undefined || endsValue(value) || value.keyword === 'NULL') return
    const after = this.#tokens[this.#at + 1]
    const isBare = value.kind !== 'string' && value.kind !== 'parameter'
    if (isBare && !this.#isQuery) this.#maskBareValue(value)
    else if (isAssigned && value.kind === 'name' && after?.text !== '.') {
      this.#at++
      this.#maskLiteral(value)
    } else if (isAssigned || value.kind !== 'word') this.#maskExpression()
  }

  /** Masks a value that lacks its quotes or has the wrong ones, up to the next option. */
  #maskBareValue({ start }: Token): void {
    let end = start
    let depth = 0
    for (let token = this.#next; token !== undefined; token = this.#next) {
      if (token.text === ';' || (depth === 0 && endsValue(token))) break
      depth += nesting(token)
      end = token.end
      this.#at++
    }
    this.#found.push({ start, end, shown: QUOTED_MASK })
  }

  /** Masks the literals of operands that operators join, with all that they have in brackets. */
  #maskExpression(): void {
    let depth = 0
    let wantsOperand = true
    for (let token = this.#next; token !== undefined; token = this.#next) {
      const { kind, text, start } = token
      const isJoining = kind === 'operator' || nesting(token) > 0 || text === '$' || text === '.'
      if (text === ';' || (depth === 0 && (endsValue(token) || !(wantsOperand || isJoining))))
        return
      this.#at++
      depth += nesting(token)
      wantsOperand = (isJoining && text !== '?') || (kind === 'word' && this.#isTypeOfLiteral())
      if (kind === 'string' || kind === 'number') this.#maskLiteral(token)
      else if (kind === 'parameter' || text === '?' || text === '$')
        this.#found.push({ start, end: start, shown: '' })
    }
  }

  /** Whether the word just read is the type of a literal: `text '…'`, `character varying '…'`. */
  #isTypeOfLiteral(): boolean {
    return this.#next?.kind === 'string' || this.#next?.keyword === 'VARYING'
  }

  /** Masks the token just read. */
  #maskLiteral(token: Token): void {
    if (this.#goesOn(token)) this.#maskToEnd(token.start, QUOTED_MASK)
    else this.#found.push({ start: token.start, end: token.end, shown: QUOTED_MASK })
  }

  /** Whether a quote within the secret may have ended the token just read: `'it's'`, `'it\'s'`. */
  #goesOn({ text, end }: Token): boolean {
    const next = this.#next
    if (next === undefined) return false
    const isJoined = next.start === end && !endsValue(next) && !['::', '||'].includes(next.text)
    // A stray quote leaves the last string of the text open.
    const last = this.#tokens.at(-1)
    const isUnbalanced = last?.isClosed === false && next.kind === 'word'
    return isJoined || isUnbalanced || text.endsWith("\\'")
  }

  #maskToEnd(start: number, shown: string): void {
    this.#found.push({ start, end: this.#sql.length, shown })
    this.#at = this.#tokens.length
  }

  /**
   * Searches a literal or a comment, which may hold a connection string, JSON or more SQL. Returns
   * whether a secret reaches its end.
   */
  #searchInside(token: Token): boolean {
    const text = token.text.slice(0, token.text.length - closingLength(token))
    BEFORE_INNER_SECRET.lastIndex = 0
    while (BEFORE_INNER_SECRET.test(text)) {
      const from = BEFORE_INNER_SECRET.lastIndex
      PLAIN_VALUE.lastIndex = from
      // Headers, calls and format strings have values of several words.
      const isPlain = /=\s*$/.test(text.slice(Math.max(0, from - 8), from)) && text[from] !== '%'
      const to = isPlain && PLAIN_VALUE.test(text) ? PLAIN_VALUE.lastIndex : text.length
      this.#found.push({ start: token.start + from, end: token.start + to, shown: MASK })
      if (to === text.length) return true
      BEFORE_INNER_SECRET.lastIndex = to
    }
    return false
  }

  /** Finds the password of `scheme://user:password@host`, in or outside of quotes. */
  #searchUrls(): void {
    const sql = this.#sql
    URL_USER.lastIndex = 0
    while (URL_USER.test(sql)) {
      const start = URL_USER.lastIndex
      URL_REST.lastIndex = start
      const [rest = ''] = URL_REST.exec(sql) ?? []
      let end = start + rest.length
      const host = rest.lastIndexOf('@')
      // The last @ may have been cut off with the end of the text.
      if (end === sql.length) this.#found.push({ start, end, shown: MASK })
      else if (host >= 0) this.#found.push({ start, end: start + host, shown: MASK })
      else if (!/^\d+(?:[/?#,]|$)/.test(rest)) end = this.#maskOpenUrl(start)
      URL_USER.lastIndex = end
    }
  }

  /** Masks a password with a space in it, or one that is concatenated, and returns its end. */
  #maskOpenUrl(start: number): number {
    const host = this.#sql.indexOf('@', start)
    const end = host < 0 ? this.#sql.length : host
    this.#found.push({ start, end, shown: MASK })
    return end
  }
}

function isLink({ kind, text, keyword }: Token): boolean {
  return (
    LINK_WORDS.has(keyword) || text === ':' || (kind === 'operator' && /^:?[=<>!]+$/.test(text))
  )
}

function endsValue(token: Token): boolean {
  return token.text === ',' || token.text === ';' || nesting(token) < 0
}

function nesting({ kind, text }: Token): number {
  if (kind !== 'mark') return 0
  return '([{'.includes(text) ? 1 : ')]}'.includes(text) ? -1 : 0
}

/** Length of the quote or the mark that closes a literal or a comment. */
function closingLength({ kind, text, isClosed }: Token): number {
  if (!isClosed) return 0
  if (kind === 'comment') return text.startsWith('--') ? 0 : 2
  return text.startsWith('$') ? text.indexOf('$', 1) + 1 : 1
}
