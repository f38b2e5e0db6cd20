/**
 * RESET returns a setting to the value of the connection's login, which is the node's. The client
 * expects the value of its own startup packet, so SET statements have to follow.
 */
import { SqlLexer } from '../../sql/lexer.ts'
import { nameValue, sqlIdentifier } from '../../sql/quoting.ts'
import { fold } from '../../sql/names.ts'
import { quote } from './session-state.ts'

export interface Reset {
  /** The number of statements in the text up to and with this one. */
  readonly count: number
  /** The offset at which the statement ends. */
  readonly end: number
  readonly isDiscard: boolean
  /** The statements that have to follow it. */
  readonly sets: readonly string[]
}

/** Words without which a text resets nothing. */
export const MAY_RESET = /\b(?:reset|discard|default|local)\b/i
const KEYWORD_NAMES: ReadonlyMap<string, readonly string[]> = new Map([
  ['time zone', ['timezone']],
  ['names', ['client_encoding']],
  ['xml option', ['xmloption']],
  ['session authorization', ['session_authorization', 'role']],
])
/** RESET ALL leaves these alone. They come last, because they change the session's rights. */
export const IDENTITY: readonly string[] = ['session_authorization', 'role']
/** SET takes each item of these lists as a literal of its own. */
const NAME_LIST = /^(?:search_path|temp_tablespaces)$/
const LIST_ITEM = /"(?:[^"]|"")*"|[^\s,]+/g
/** No statement that resets has more tokens, unless the name of its setting has many dots. */
const TOKENS_MAX = 64

/**
 * Finds the statements that reset one of the `start` settings. The search ends where a semicolon
 * may not be the end of a statement, as in the body of a function.
 */
export function resetsIn(sql: string, start: ReadonlyMap<string, string>): Reset[] {
  const resets: Reset[] = []
  const lexer = new SqlLexer(sql, 'postgres')
  for (let count = 1; lexer.next() !== null;) {
    const tokens: string[] = []
    let end = 0
    let depth = 0
    for (let last = ''; lexer.kind !== null && !lexer.isMark(';'); lexer.next()) {
      if (last === 'BEGIN' && lexer.keyword === 'ATOMIC') return resets
      depth += lexer.isMark('(') ? 1 : lexer.isMark(')') ? -1 : 0
      if (tokens.length < TOKENS_MAX) tokens.push(lexer.text.toLowerCase())
      last = lexer.keyword
      end = lexer.end
    }
    if (depth !== 0) return resets
    const sets = setsAfter(tokens, start)
    if (sets.length > 0) resets.push({ count, end, isDiscard: tokens[0] === 'discard', sets })
    if (tokens.length > 0) count++
  }
  return resets
}

function setsAfter(tokens: readonly string[], start: ReadonlyMap<string, string>): string[] {
  const [command, ...rest] = tokens
  if (command === 'discard') {
    const sets = rest[0] === 'all' ? setsOf([...allOf(start), ...IDENTITY]) : []
    // DISCARD ALL commits at once, so what follows it must not undo these.
    return sets.length === 0 ? [] : ['BEGIN', ...sets, 'COMMIT']
  }
  if (command === 'reset') return setsOf(rest.join() === 'all' ? allOf(start) : namesOf(rest))
  const isDefault = rest.at(-1) === 'default' || rest.slice(-2).join() === 'zone,local'
  if (command !== 'set' || !isDefault) return []
  const hasScope = /^(?:local|session) (?!authorization |\. )/.test(`${rest.join(' ')} `)
  const name = rest.slice(hasScope ? 1 : 0, ['to', '='].includes(rest.at(-2) ?? '') ? -2 : -1)
  return setsOf(namesOf(name), hasScope && rest[0] === 'local' ? 'SET LOCAL' : 'SET')

  function setsOf(names: readonly string[], set = 'SET'): string[] {
    const values = new Map([...start].map(([name, value]) => [name.toLowerCase(), value]))
    return names.flatMap((name) => {
      const value = values.get(name)
      return value === undefined ? [] : setStatement(name, value, set)
    })
  }
}

/** `name` is in lower case, and `value` as `current_setting` returns it. */
export function setStatement(name: string, value: string, set = 'SET'): string {
  return `${set} ${sqlIdentifier(name)} TO ${literals(name, value)}`
}

function allOf(start: ReadonlyMap<string, string>): string[] {
  const names = new Set([...start.keys()].map((name) => name.toLowerCase()))
  return [...names].filter((name) => !IDENTITY.includes(name))
}

function namesOf(tokens: readonly string[]): readonly string[] {
  const parts = tokens.map((token) => (token.startsWith('"') ? nameValue(token) : token))
  return KEYWORD_NAMES.get(tokens.join(' ')) ?? [parts.join('')]
}

function literals(name: string, value: string): string {
  const items = NAME_LIST.test(name) ? value.match(LIST_ITEM) : null
  const values = items?.map((item) => (item.startsWith('"') ? nameValue(item) : fold(item)))
  return (values ?? [value]).map(quote).join(', ')
}
