/**
 * Reads the commands that a session answers itself, because engines keep no state between queries:
 * transactions, cursors, prepared statements, settings. Everything else is a query.
 */
import { nameOf, type SqlToken } from '../../../sql/outline.ts'
import { type CopyStatement, readCopyStatement } from '../../encoding/copy/copy-statement.ts'
import type { TransactionModes } from '../../../postgres-protocol/settings/session-settings.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { TokenReader } from './token-reader.ts'

export type Command =
  | {
      readonly kind: 'query'
      /** The command tag, such as `SELECT`, `INSERT` or `CREATE TABLE`. */
      readonly tag: string
      readonly returnsRows: boolean
      /** A guess from the statement's keywords. Only the engine knows for certain. */
      readonly mayWrite: boolean
      /** True for `SELECT … FOR UPDATE` and other locking clauses. */
      readonly locksRows?: boolean
    }
  | { readonly kind: 'begin'; readonly tag: string; readonly options: TransactionModes }
  | { readonly kind: 'end'; readonly isCommit: boolean; readonly isChained: boolean }
  | { readonly kind: 'savepoint'; readonly step: SavepointStep; readonly name: string }
  | {
      readonly kind: 'prepare'
      readonly name: string
      readonly types: string
      readonly sql: string
    }
  | { readonly kind: 'execute'; readonly name: string; readonly values: string }
  /** A null name means all prepared statements. */
  | { readonly kind: 'deallocate'; readonly name: string | null }
  | {
      readonly kind: 'declare'
      readonly name: string
      readonly isHeld: boolean
      readonly isBinary: boolean
      readonly sql: string
      /** Offset of `sql` in the DECLARE statement. */
      readonly offset: number
    }
  | {
      readonly kind: 'fetch'
      readonly name: string
      readonly rowsMax: number
      readonly isMove: boolean
    }
  | { readonly kind: 'close'; readonly name: string | null }
  | { readonly kind: 'discard'; readonly what: string }
  | { readonly kind: 'copy'; readonly copy: CopyStatement }
  /** SET, SHOW and RESET. */
  | { readonly kind: 'setting' }
  | { readonly kind: 'unlisten' }

export type CommandOf<Kind extends Command['kind']> = Extract<Command, { readonly kind: Kind }>
export type QueryCommand = CommandOf<'query'>

export type SavepointStep = 'set' | 'release' | 'rollback'

/**
 * Reads a command from the tokens of one non-empty statement.
 * @throws SessionError
 */
export function readCommand(sql: string, tokens: readonly SqlToken[]): Command {
  const reader = new CommandReader(sql, tokens)
  const first = tokens[0]?.kind === 'word' ? tokens[0].text : ''
  const read = COMMANDS[first]
  return read === undefined ? readQuery(tokens) : read(reader)
}

/** Whether a command may write. EXECUTE counts, because its statement may not be prepared yet. */
export function mayWrite(command: Command): boolean {
  if (command.kind === 'copy') return command.copy.direction === 'in'
  return command.kind === 'execute' || (command.kind === 'query' && command.mayWrite)
}

class CommandReader extends TokenReader {
  /** @throws SessionError */
  name(): string {
    const name = nameOf(this.tokens[this.at++])
    if (name === null) throw this.syntaxError()
    return name
  }

  /** Reads a signed integer; returns null if there is none. */
  count(): number | null {
    const found = /^([+-]?)\s*(\d{1,15})\b/.exec(this.rest)
    if (found === null) return null
    this.at += found[1] === '' ? 1 : 2
    return Number(`${found[1]}${found[2]}`)
  }

  /** @throws SessionError unless the statement ends here */
  end<T>(command: T): T {
    if (this.at < this.tokens.length) throw this.syntaxError()
    return command
  }

  syntaxError(): SessionError {
    const token = this.tokens[Math.min(this.at, this.tokens.length - 1)] as SqlToken
    const isOver = this.at >= this.tokens.length
    const near = /^\S+/.exec(this.sql.slice(token.start))?.[0] ?? ''
    return new SessionError(
      '42601',
      isOver ? 'syntax error at end of input' : `syntax error at or near "${near}"`,
      { position: isOver ? this.sql.length : token.start },
    )
  }
}

type ReadCommand = (reader: CommandReader) => Command

const COMMANDS: Readonly<Record<string, ReadCommand>> = {
  BEGIN: (reader) => {
    reader.take('WORK', 'TRANSACTION')
    return { kind: 'begin', tag: 'BEGIN', options: readModes(reader) }
  },
  START: (reader) => {
    if (!reader.take('TRANSACTION')) throw reader.syntaxError()
    return { kind: 'begin', tag: 'START TRANSACTION', options: readModes(reader) }
  },
  COMMIT: (reader) => readEnd(reader, true),
  END: (reader) => readEnd(reader, true),
  ABORT: (reader) => readEnd(reader, false),
  ROLLBACK: (reader) => {
    const { at } = reader
    reader.take('WORK', 'TRANSACTION')
    if (!reader.take('TO')) {
      reader.at = at
      return readEnd(reader, false)
    }
    reader.take('SAVEPOINT')
    return reader.end({ kind: 'savepoint', step: 'rollback', name: reader.name() })
  },
  SAVEPOINT: (reader) => reader.end({ kind: 'savepoint', step: 'set', name: reader.name() }),
  RELEASE: (reader) => {
    if (reader.tokens.length > 2) reader.take('SAVEPOINT')
    return reader.end({ kind: 'savepoint', step: 'release', name: reader.name() })
  },
  PREPARE: (reader) => {
    const name = reader.name()
    const types = reader.parenthesized()
    if (!reader.take('AS') || reader.rest === '') throw reader.syntaxError()
    return { kind: 'prepare', name, types, sql: reader.rest }
  },
  EXECUTE: (reader) => {
    const name = reader.name()
    return reader.end({ kind: 'execute', name, values: reader.parenthesized() })
  },
  DEALLOCATE: (reader) => {
    if (reader.tokens.length > 2) reader.take('PREPARE')
    return reader.end({ kind: 'deallocate', name: reader.take('ALL') ? null : reader.name() })
  },
  DECLARE: readDeclare,
  FETCH: (reader) => readFetch(reader, false),
  MOVE: (reader) => readFetch(reader, true),
  CLOSE: (reader) => reader.end({ kind: 'close', name: reader.take('ALL') ? null : reader.name() }),
  DISCARD: (reader) => {
    const { text } = reader
    if (!reader.take('ALL', 'PLANS', 'SEQUENCES', 'TEMP', 'TEMPORARY')) throw reader.syntaxError()
    return reader.end({ kind: 'discard', what: text === 'TEMPORARY' ? 'TEMP' : text })
  },
  COPY: ({ sql, tokens }) => ({ kind: 'copy', copy: readCopyStatement(sql, tokens) }),
  SET: (reader) =>
    reader.take('CONSTRAINTS')
      ? { kind: 'query', tag: 'SET CONSTRAINTS', returnsRows: false, mayWrite: true }
      : { kind: 'setting' },
  RESET: () => ({ kind: 'setting' }),
  SHOW: () => ({ kind: 'setting' }),
  UNLISTEN: () => ({ kind: 'unlisten' }),
  LISTEN: refuseNotifications,
  NOTIFY: refuseNotifications,
}

function refuseNotifications({ tokens }: CommandReader): never {
  throw new SessionError('0A000', `${tokens[0]?.text} is not supported by this database`, {
    hint: 'Notifications need a database of a PostgreSQL server.',
  })
}

function readModes(reader: CommandReader): TransactionModes {
  let options: TransactionModes = {}
  while (reader.at < reader.tokens.length) {
    if (reader.take('READ')) {
      const isRead = reader.take('ONLY')
      if (!isRead && !reader.take('WRITE')) throw reader.syntaxError()
      options = { ...options, isReadOnly: isRead }
    } else if (reader.take('ISOLATION')) {
      if (!reader.take('LEVEL')) throw reader.syntaxError()
      const words = [reader.name()]
      if (words[0] !== 'serializable') words.push(reader.name())
      options = { ...options, isolation: words.join(' ') }
    } else {
      reader.take('NOT')
      if (!reader.take('DEFERRABLE', ',')) throw reader.syntaxError()
    }
  }
  return options
}

function readEnd(reader: CommandReader, isCommit: boolean): Command {
  reader.take('WORK', 'TRANSACTION')
  let isChained = false
  if (reader.take('AND')) {
    isChained = !reader.take('NO')
    if (!reader.take('CHAIN')) throw reader.syntaxError()
  }
  return reader.end({ kind: 'end', isCommit, isChained })
}

function readDeclare(reader: CommandReader): Command {
  const name = reader.name()
  let isBinary = false
  while (!reader.take('CURSOR')) {
    if (reader.take('BINARY')) isBinary = true
    else if (reader.take('SCROLL') && reader.tokens[reader.at - 2]?.text !== 'NO')
      throw new SessionError('0A000', 'cursors that scroll back are not supported', {
        hint: 'Declare it with NO SCROLL.',
      })
    else if (!reader.take('INSENSITIVE', 'ASENSITIVE', 'NO')) {
      if (reader.tokens[reader.at - 1]?.text !== 'SCROLL') throw reader.syntaxError()
    }
  }
  const isHeld = reader.take('WITH')
  if ((isHeld || reader.take('WITHOUT')) && !reader.take('HOLD')) throw reader.syntaxError()
  if (!reader.take('FOR') || reader.rest === '') throw reader.syntaxError()
  return { kind: 'declare', name, isHeld, isBinary, sql: reader.rest, offset: reader.start }
}

function readFetch(reader: CommandReader, isMove: boolean): Command {
  let rowsMax = 1
  const isForward = reader.take('FORWARD')
  if (reader.take('ALL')) rowsMax = Infinity
  else {
    const isRelative = !isForward && reader.take('RELATIVE')
    if (!isRelative) reader.take('NEXT')
    if (['PRIOR', 'BACKWARD', 'FIRST', 'LAST', 'ABSOLUTE'].includes(reader.text)) {
      // A last word is the name of a cursor, not a direction.
      if (reader.at + 1 < reader.tokens.length) throw cannotScroll()
    } else rowsMax = reader.count() ?? 1
  }
  if (rowsMax < 0) throw cannotScroll()
  reader.take('FROM', 'IN')
  return reader.end({ kind: 'fetch', name: reader.name(), rowsMax, isMove })
}

function cannotScroll(): SessionError {
  return new SessionError('55000', 'cursor can only scan forward', {
    hint: 'Read the rows in their order, or declare the cursor again.',
  })
}

const READS: ReadonlySet<string> = new Set([
  'SELECT',
  'VALUES',
  'TABLE',
  'FROM',
  'EXPLAIN',
  'DESCRIBE',
  'DESC',
  'SUMMARIZE',
  'PIVOT',
  'PIVOT_WIDER',
  'UNPIVOT',
  'PIVOT_LONGER',
])
export const CHANGES: ReadonlySet<string> = new Set(['INSERT', 'UPDATE', 'DELETE', 'MERGE'])
/** Words between CREATE, ALTER or DROP and the kind of object. */
const MODIFIERS: ReadonlySet<string> = new Set([
  'OR',
  'REPLACE',
  'TEMP',
  'TEMPORARY',
  'PERSISTENT',
  'UNIQUE',
  'LOCAL',
  'GLOBAL',
  'RECURSIVE',
])

function readQuery(tokens: readonly SqlToken[]): Command {
  const top = outerWords(tokens)
  const first = tokens[0]?.text === '(' ? 'SELECT' : (top[0] ?? '')
  const verb =
    first === 'WITH' ? (top.find((word) => READS.has(word) || CHANGES.has(word)) ?? '') : first
  if (READS.has(verb)) {
    const tag = verb === 'EXPLAIN' ? verb : 'SELECT'
    const isRun = verb !== 'EXPLAIN' || top.includes('ANALYZE') || top.includes('ANALYSE')
    const changes =
      isRun && ((verb === 'EXPLAIN' && top.some((w) => CHANGES.has(w))) || changesInWith(tokens))
    const query = { kind: 'query', tag, returnsRows: true, mayWrite: changes } as const
    return tag === 'SELECT' && locksRows(tokens) ? { ...query, locksRows: true } : query
  }
  const query = { kind: 'query', returnsRows: false, mayWrite: true } as const
  if (CHANGES.has(verb)) return { ...query, tag: verb, returnsRows: top.includes('RETURNING') }
  if (verb === 'CREATE' || verb === 'ALTER' || verb === 'DROP') {
    const object = top.slice(1).find((word) => !MODIFIERS.has(word)) ?? ''
    // PostgreSQL counts the rows of a table that is made from a query.
    const isFilled = verb === 'CREATE' && object === 'TABLE' && top.includes('AS')
    return { ...query, tag: isFilled ? 'SELECT' : `${verb} ${object}` }
  }
  return { ...query, tag: verb === 'TRUNCATE' || verb === 'LOCK' ? `${verb} TABLE` : verb }
}

/** Whether a WITH clause holds a statement that changes rows. */
function changesInWith(tokens: readonly SqlToken[]): boolean {
  if (!tokens.some(({ kind, text }) => kind === 'word' && text === 'WITH')) return false
  return tokens.some(({ kind, text }, index) => {
    const before = tokens[index - 1]
    // The statement follows the opening parenthesis, or the last expression of its own WITH clause.
    const isFirst = before?.kind === 'mark' && (before.text === '(' || before.text === ')')
    const next = tokens[index + 1]?.kind
    return isFirst && kind === 'word' && CHANGES.has(text) && (next === 'word' || next === 'name')
  })
}

/** Looks for a locking clause at any depth, since it may stand in parentheses. */
function locksRows(tokens: readonly SqlToken[]): boolean {
  const words = tokens.map(({ kind, text }) => (kind === 'word' ? text : ','))
  return / FOR (?:(?:NO KEY )?UPDATE|(?:KEY )?SHARE)\b/.test(words.join(' '))
}

/** Returns the words outside of parentheses, in upper case. */
function outerWords(tokens: readonly SqlToken[]): string[] {
  const words: string[] = []
  let depth = 0
  for (const { kind, text } of tokens) {
    if (kind === 'mark' && text === '(') depth++
    else if (kind === 'mark' && text === ')') depth--
    else if (kind === 'word' && depth === 0) words.push(text)
  }
  return words
}
