/**
 * Searches SQL, or the body of a function, for what the server cannot be asked: the names that it
 * may use, and the settings of applications, which no view lists. Strings are searched too, since
 * they may be run.
 */
import { patternOf } from '../../../postgres-protocol/settings/harmless-settings.ts'
import { dependsOnStringSetting, SqlLexer, type TokenKind } from '../../../sql/lexer.ts'
import { nameValue, stringValue } from '../../../sql/quoting.ts'
import { RUNS_SQL } from '../read-only/harmless-code.ts'

/** Facts from the tokens of SQL or PL/pgSQL, including those of a constant EXECUTE or DO. */
export interface CodeFacts {
  /**
   * Names, calls as `name(`, fields as `.name`, operators, `::` for any cast, and the names among
   * the declarations of variables as `declare name`.
   */
  readonly tokens: Set<string>
  /** The names that a parse tree does not show as used: in strings, or called as `(value).name`. */
  readonly indirect: Set<string>
  /** It has a command that writes or locks. */
  writes: boolean
  /** It runs computed SQL, or has a command that no rollback undoes. */
  mayDoAnything: boolean
  /** It gives computed SQL to a function such as `crosstab`. */
  passesSql: boolean
  /** It can change its session only through the code that it names. */
  onlyHandlesRows: boolean
}

export interface SettingsInText {
  /** Whether a call of `set_config` may outlast the transaction. */
  readonly configures: boolean
  /** Settings with a dot in their names. */
  readonly names: readonly string[]
  /** Whether the name of a setting is computed. */
  readonly isHidden: boolean
}

/** Functions that leave in the server's process what no query reads and no reset removes. */
export const LASTING_FUNCTIONS: ReadonlySet<string> = new Set([
  'setseed',
  'dblink_connect',
  'dblink_connect_u',
])

/** A name before a comment counts as a call, since the parenthesis may follow. */
const WORD = /(?<![\p{L}\p{N}_$])([\p{L}_][\p{L}\p{N}_$]*)(\s*(?:\(|--|\/\*))?/gu
const QUOTED = /"((?:[^"]|""){1,63})"(\s*(?:\(|--|\/\*))?/g
const BLANK_CALL = ' '.repeat('set_config'.length)
const CONFIG_NAME = /\bset_config"?\s*(?:--|\/\*|\(\s*(?:'([^']*)'(?:::text)?\s*,)?)/gi
const DOTTED_SET =
  /\bset[ \t-\r]+(?:session[ \t-\r]+)?((?:[\w$\u0080-\uffff]+|"[^"]+")(?:\.(?:[\w$\u0080-\uffff]+|"[^"]+"))+|"[^".]+\.[^"]+")[ \t-\r]*(?:=|\bto\b)/gi
/** A string that begins a SET, and ends or has a placeholder before the name is complete. */
const COMPUTED_SET = /['$]\s*set\s+(?:session\s+)?[\w."]*['$%]/i

/** Captures the name, unless it is computed, or spelt with keywords other than ROLE. */
const LOCAL_SET = /\bset\s+local\b\s*(?:(role(?=\s)|[\w$."]+(?=\s*=|\s+to\b)))?/gi

/** In PL/pgSQL a command begins only after one of these. */
const BEFORE_COMMAND = /^(?:;|BEGIN|THEN|ELSE|LOOP|IN|FOR|IS)$/
/** The commands that may change a session, or run code that they do not name. */
const OTHER_COMMAND =
  /^(?:ALTER|ANALY[SZ]E|CALL|CLOSE|CLUSTER|COPY|CREATE|DEALLOCATE|DISCARD|DO|DROP|EXPLAIN|FETCH|GRANT|IMPORT|(?:UN)?LISTEN|LOAD|MOVE|OPEN|PREPARE|REASSIGN|REFRESH|REINDEX|(?:RE)?SET|REVOKE|SECURITY|COMMENT|TRUNCATE)$/
/** Computed SQL, objects of the session, and names that the server may read otherwise. */
const UNCERTAIN = /\b(?:execute|cursor|pg_settings|pg_temp\w*|temp|temporary)\b|u&|\w{64}/i
/** Matches a token together with the one before it and the one after it. */
const WRITE_COMMAND = new RegExp(
  `^(?:\\S* (?:(?:INSERT|MERGE) INTO|DELETE FROM|COMMENT ON|SECURITY LABEL|IMPORT FOREIGN)$` +
    `|(?!AS |\\. )\\S* UPDATE |(?:FOR|KEY) SHARE )`,
)
/** Any other token shows that the word before it is a column or a variable. */
const AFTER_COMMAND = /^(?!(?:END|ELSE|WHEN|IN)$)[\w;('"]/
const OTHER_WRITE = patternOf(`CREATE ALTER DROP TRUNCATE GRANT REVOKE REASSIGN REFRESH LOCK NOTIFY
  LISTEN ANALYZE ANALYSE CLUSTER REINDEX`)
const NOT_UNDONE = /^(?:COMMIT|ROLLBACK|COPY|LOAD|CHECKPOINT)$/
/** PostgreSQL cuts longer names. */
const NAME_MAX = 63
const AFTER_CONSTANT = /^(?:;|INTO|USING|LOOP)$/
const isConstant = ({ kind, text }: { kind: TokenKind | null; text: string }): boolean =>
  kind === 'string' || kind === 'number' || /^(?:,|::|text)$/i.test(text)

export function readCode(code: string): CodeFacts {
  const facts: CodeFacts = {
    tokens: new Set(),
    indirect: new Set(),
    writes: false,
    mayDoAnything: false,
    passesSql: false,
    onlyHandlesRows: !UNCERTAIN.test(code) && !dependsOnStringSetting(code),
  }
  // With `standard_conforming_strings` off, a string goes on after a quote behind a backslash.
  const texts = dependsOnStringSetting(code) ? [code, code.replace(/\\[^]/g, '__')] : [code]
  for (const text of texts) texts.push(...addFacts(text, facts))
  facts.mayDoAnything ||= facts.passesSql
  const runsSql = [...facts.tokens].some((token) => RUNS_SQL.test(token))
  if (runsSql || facts.mayDoAnything) for (const name of namesIn(code)) facts.indirect.add(name)
  return facts
}

/** Returns the constant strings that the code runs. */
function addFacts(code: string, facts: CodeFacts): string[] {
  const tokens: Array<{ kind: TokenKind | null; text: string; word: string }> = []
  for (const lexer = new SqlLexer(code, 'postgres'); lexer.next() !== null;)
    tokens.push({
      kind: lexer.kind,
      text: lexer.text,
      word: lexer.keyword || code.charAt(lexer.start),
    })
  const strings: string[] = []
  let [isInBlock, isDeclaring] = [false, false]
  for (const [at, { kind, text, word }] of tokens.entries()) {
    const [before = ';', after = ';', last = ';'] = [-1, 1, 2].map((by) => tokens[at + by]?.word)
    if (kind === 'operator' || word === 'CAST') facts.tokens.add(word === 'CAST' ? '::' : text)
    if (kind !== 'word' && kind !== 'name') continue
    const begins = BEFORE_COMMAND.test(before) ? word : ''
    if (OTHER_COMMAND.test(begins) || /[^\0-\x7f]/.test(text)) facts.onlyHandlesRows = false
    const name = (kind === 'name' ? nameValue(text) : text).toLowerCase().slice(0, NAME_MAX)
    facts.tokens.add(name).add(after === '(' ? `${name}(` : before === '.' ? `.${name}` : name)
    if (before === '.' && tokens[at - 2]?.word === ')') facts.indirect.add(`${name}(`)
    if (after === '(' && RUNS_SQL.test(name))
      facts.passesSql ||= tokens.find((one, i) => i > at + 1 && !isConstant(one))?.word !== ')'
    const words = `${before} ${word} ${after}`
    const command = AFTER_COMMAND.test(after) ? begins : ''
    isInBlock ||= word === 'BEGIN'
    isDeclaring = word === 'DECLARE' || (isDeclaring && word !== 'BEGIN')
    if (isDeclaring) facts.tokens.add(`declare ${name}`)
    // Outside PL/pgSQL, SELECT INTO creates a table.
    const fillsTable = word === 'INTO' && !isInBlock
    facts.writes ||= fillsTable || WRITE_COMMAND.test(words) || OTHER_WRITE.test(command)
    facts.mayDoAnything ||= NOT_UNDONE.test(command) || /^u&/i.test(text)
    const isDo = word === 'DO' && /^(?:LANGUAGE|['$e])$/i.test(after)
    if (!isDo && (word !== 'EXECUTE' || before === '.')) continue
    const next = tokens[at + 1]
    const sql = next?.kind === 'string' && AFTER_CONSTANT.test(last) ? stringValue(next.text) : null
    if (sql === null) facts.mayDoAnything = true
    else strings.push(sql)
  }
  return strings
}

/** Returns the names in lower case. A name that is called is also there as `name(`. */
export function namesIn(text: string): string[] {
  const lower = text.toLowerCase()
  const names = new Set<string>()
  for (const pattern of [WORD, QUOTED])
    for (const [, written = '', call] of lower.matchAll(pattern)) {
      const name = written.replaceAll('""', '"')
      names.add(name)
      if (call !== undefined) names.add(`${name}(`)
    }
  return [...names]
}

export function settingsIn(text: string): SettingsInText {
  const configured = [...withoutLocalConfigs(text).matchAll(CONFIG_NAME)].map(([, name]) => name)
  const set = [...text.matchAll(DOTTED_SET)].map(([, name = '']) => name.replaceAll('"', ''))
  return {
    configures: configured.length > 0,
    names: [...set, ...configured.flatMap((name) => (name?.includes('.') ? name : []))],
    isHidden:
      configured.includes(undefined) || (/\bexecute\b/i.test(text) && COMPUTED_SET.test(text)),
  }
}

/** Returns the names in `set_config` and SET LOCAL, in lower case; empty for a computed one. */
export function transactionSettingsIn(code: string): string[] {
  const matches = [...code.matchAll(CONFIG_NAME), ...code.matchAll(LOCAL_SET)]
  return matches.map(([, name = '']) => name.replaceAll('"', '').toLowerCase())
}

/** Removes the name of each call `set_config(…, true)`, whose effect ends with the transaction. */
function withoutLocalConfigs(sql: string): string {
  if (!/set_config/i.test(sql) || dependsOnStringSetting(sql)) return sql
  const lexer = new SqlLexer(sql, 'postgres')
  /** For each open parenthesis, the start of the `set_config` before it; null for other words. */
  const calls: Array<number | null> = []
  let lasting = sql
  let last = { text: '', start: 0 }
  let beforeLast = ''
  while (lexer.next() !== null) {
    if (lexer.isMark('(')) calls.push(last.text === 'SET_CONFIG' ? last.start : null)
    const call = lexer.isMark(')') ? (calls.pop() ?? null) : null
    if (call !== null && beforeLast === ',' && last.text === 'TRUE')
      lasting = lasting.slice(0, call) + BLANK_CALL + lasting.slice(call + BLANK_CALL.length)
    beforeLast = last.text
    last = { text: lexer.keyword || lexer.text, start: lexer.start }
  }
  return lasting
}
