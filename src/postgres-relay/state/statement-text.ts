/**
 * Reads from a client's text when to ask the server for the state of its session, and which names
 * the text has used. The text decides only about state that the server does not report.
 */
import {
  LASTING_FUNCTIONS,
  namesIn,
  settingsIn,
} from '../../engines/postgres/statements/code-text.ts'
import { dependsOnStringSetting, SqlLexer } from '../../sql/lexer.ts'
import { nameValue } from '../../sql/quoting.ts'
import { perShape, shapeOf } from '../../sql/postgres-shape.ts'
import { withoutComments } from '../../sql/statements.ts'
import { meshChangesIn } from './mesh-changes.ts'

export interface TextMarks {
  /** Names as `namesIn` returns them. Any may be a function, a view or a table with triggers. */
  readonly names: readonly string[]
  /** Whether the text may leave state even if none of its names runs code, as DO may. */
  readonly mayLeaveState: boolean
  /** Whether the text may change rows, which runs triggers and defaults. */
  readonly writes: boolean
  /** Whether the text shows a change of the session, so that the server is asked at once. */
  readonly changesState: boolean
  /** Whether the text shows state that cannot move to another connection. */
  readonly pins: boolean
  readonly listens: boolean
  /** Whether a block is open after the text; null if it neither begins nor ends one. */
  readonly leavesBlockOpen: boolean | null
  readonly callsLastval: boolean
  /** Whether `lastval()` follows a call of `setval()`, and is none of its arguments. */
  readonly setsBeforeLastval: boolean
  /** Whether the client may learn the number of its server process. */
  readonly asksProcess: boolean
  /** Whether it has a SET whose effect ends with the transaction. */
  readonly hasLocalSet: boolean
  /** Whether it may have RESET, DISCARD or `SET … TO DEFAULT`. */
  readonly mayReset: boolean
  readonly resetsAll: boolean
  /** Whether it is DISCARD ALL, with which a pool passes the session to its next user. */
  readonly discardsAll: boolean
  /** The settings that it names. The server lists neither those of applications nor secret ones. */
  readonly settingNames: readonly string[]
  /** Whether it changes a setting of unknown name. */
  readonly hasHiddenSetting: boolean
  /** Whether it leaves state that no query reads and no reset removes, such as a random seed. */
  readonly hasLastingState: boolean
  /** The prepared statements that it executes, deallocates or defines. */
  readonly uses: ReadonlyArray<{ readonly name: string; readonly isRun: boolean }>
  /** The statement that it removes, if it does nothing else. */
  readonly deallocates: string | null
  /** Whether its columns are those of a cursor or of another statement, and so may change. */
  readonly borrowsColumns: boolean
  /** Whether it is one query that shows nothing but its names. */
  readonly isPlain: boolean
}

/** Longer texts are not split into statements, and are assumed to do anything. */
export const SEARCHED_CHARACTERS_MAX = 64 << 10
/** PostgreSQL truncates identifiers to this length. */
const NAME_BYTES_MAX = 63
const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(' '))
/** The steps of a transaction, and SHOW. */
const STEPS = wordsOf('begin start commit end rollback abort savepoint release show')
const BLOCK_ENDS = wordsOf('commit end rollback abort')
const READS = wordsOf('select with values table')
const WRITES = wordsOf('insert update delete merge')
/** Commands that run no code of their own. Their tags show what they change. */
const SESSION_COMMANDS = wordsOf(
  'set reset listen unlisten notify discard deallocate fetch move close',
)
const LOCAL_SET = /^set\s+(?:local|transaction|constraints)\s+[^\s.]/i
const SET_NAME =
  /^set\s+(?:session\s+)?((?:[\w$]+|"[^"]+")(?:\s*\.\s*(?:[\w$]+|"[^"]+"))*)\s*(?:=|\bto\b|\bfrom\b)/i
/** The forms of SET that have keywords in place of a name. */
const KEYWORD_SET =
  /^set\s+(?:session\s+)?(?:time\s+zone|characteristics|names|role|authorization|schema|xml\s+option)\b(?!\s*\.)/i
const ROUTINES = wordsOf('function procedure')
const TEMPORARY = wordsOf('temp temporary')
const BEFORE_TEMPORARY = wordsOf('create replace into local global')
const SESSION_LOCK = /^pg_(?:try_)?advisory_lock(?:_shared)?$/
/** The server may read such a text otherwise: it has escapes in names, or another encoding. */
const UNREADABLE = /[^\0-\x7f]|^u&/i
const SETS = /\bset(?:_config)?\b/i
const SETS_SEED = /^set\s+(?:\w+\s+)?"?seed\b|\bset_config"?\s*\(\s*'seed'/i
const CALL = /\b[a-z_][\w$]{0,62}"?\s?\(/gi
/** A program that lists the other sessions learns nothing about its own. */
const ASKS_PROCESS = /\bpg_backend_pid(?<!(?:<>|!=)\s?(?:pg_catalog\.)?pg_backend_pid)/i
const DEALLOCATES = /^\s*deallocate\s+(?:prepare\s+)?(?:\w+|"\w+")\s*(?:;\s*)?$/i
const RESETS = wordsOf('reset discard')

type Marks = { -readonly [Key in keyof TextMarks]: TextMarks[Key] }

/** Marks of a text that is not known, such as a function call by its OID. */
export const UNKNOWN_TEXT: TextMarks = {
  names: [],
  mayLeaveState: true,
  writes: false,
  changesState: false,
  pins: false,
  listens: false,
  leavesBlockOpen: null,
  callsLastval: false,
  setsBeforeLastval: false,
  asksProcess: false,
  hasLocalSet: false,
  mayReset: false,
  resetsAll: false,
  discardsAll: false,
  settingNames: [],
  hasHiddenSetting: false,
  hasLastingState: false,
  uses: [],
  deallocates: null,
  borrowsColumns: false,
  isPlain: false,
}

const marksOfShape = perShape(readMarks)

export function marksOf(text: string): TextMarks {
  return text.length > SEARCHED_CHARACTERS_MAX ? readMarks(text) : marksOfShape(shapeOf(text))
}

export function readMarks(text: string): TextMarks {
  const isLong = text.length > SEARCHED_CHARACTERS_MAX
  const marks: Marks = { ...UNKNOWN_TEXT, mayLeaveState: isLong || dependsOnStringSetting(text) }
  if (marks.mayLeaveState && SETS.test(text)) markSettings(marks, text)
  if (isLong) {
    const names = namesIn([...new Set(text.match(CALL))].join(' '))
    return { ...marks, names, writes: true, changesState: true, mayReset: true }
  }
  const lexer = new SqlLexer(text, 'postgres')
  const commands: string[] = []
  while (lexer.next() !== null) {
    const { start } = lexer
    const words: string[] = []
    const calls: string[] = []
    let end = start
    for (let isName = false; lexer.kind !== null && !lexer.isMark(';'); lexer.next()) {
      if (isName && lexer.isMark('(')) calls.push(`${words.at(-1)?.toLowerCase()}(`)
      end = lexer.end
      isName = lexer.kind === 'word' || lexer.kind === 'name'
      if (!isName) continue
      const written = lexer.text
      if (UNREADABLE.test(written)) marks.mayLeaveState = true
      const word = lexer.kind === 'word' ? written.toLowerCase() : nameValue(written)
      words.push(word.slice(0, NAME_BYTES_MAX))
    }
    markStatement(marks, text.slice(start, end), words, calls)
    commands.push(...words.slice(0, 1))
  }
  marks.pins ||= marks.hasHiddenSetting || marks.hasLastingState
  marks.changesState ||= marks.pins
  if (DEALLOCATES.test(text)) marks.deallocates = marks.uses[0]?.name ?? null
  marks.setsBeforeLastval = marks.callsLastval && setsBeforeLastval(text)
  marks.discardsAll = marks.resetsAll && commands.join() === 'discard'
  marks.isPlain = READS.has(commands.join()) && showsOnlyNames(marks)
  return marks
}

function setsBeforeLastval(text: string): boolean {
  const lower = text.toLowerCase()
  const set = lower.indexOf('setval')
  const end = lower.indexOf(')', set)
  return set >= 0 && end >= 0 && lower.lastIndexOf('lastval') > end
}

/** A mark that is added later counts by itself. */
function showsOnlyNames({ names: _, ...others }: TextMarks): boolean {
  return Object.values(others).every((mark) => (Array.isArray(mark) ? mark.length === 0 : !mark))
}

function markStatement(
  marks: Marks,
  sql: string,
  words: readonly string[],
  calls: readonly string[],
): void {
  const [command, second = ''] = words
  if (command === undefined) return
  const runsNoCode = STEPS.has(command) || SESSION_COMMANDS.has(command)
  if (!runsNoCode && !READS.has(command) && !WRITES.has(command)) marks.mayLeaveState = true
  // The body of a new function does not run yet, but may run and be dropped before it is read.
  if (command === 'create' && words.slice(1, 4).some((word) => ROUTINES.has(word))) {
    marks.settingNames = [...marks.settingNames, ...settingsIn(sql).names]
    return
  }
  const changes = meshChangesIn(sql)
  if (changes !== null) {
    const lasting = changes.filter(({ isLocal }) => !isLocal).map(({ name }) => name.toLowerCase())
    marks.hasLocalSet ||= command === 'set' && lasting.length === 0
    marks.changesState ||= lasting.length > 0
    marks.settingNames = [...new Set([...marks.settingNames, ...lasting])]
  } else {
    if (SETS.test(sql)) markSettings(marks, withoutComments(sql, 'postgres'))
    if (command === 'set') markSet(marks, withoutComments(sql, 'postgres'))
  }
  const isDefault = command === 'set' && (words.at(-1) === 'default' || words.at(-1) === 'local')
  if (isDefault || RESETS.has(command)) marks.mayReset = true
  if (RESETS.has(command) && second === 'all') marks.resetsAll = true
  if (command === 'begin' || command === 'start') marks.leavesBlockOpen = true
  if (BLOCK_ENDS.has(command)) marks.leavesBlockOpen = /\b(?:to|and chain)\b/.test(words.join(' '))
  if (command === 'load') marks.hasLastingState = true
  if (command === 'listen') marks.listens = true
  if (command === 'prepare' && second !== 'transaction') marks.pins = true
  const name = preparedNameIn(words)
  if (name !== undefined)
    marks.uses = [...marks.uses, { name, isRun: command !== 'deallocate' && command !== 'prepare' }]
  if (command === 'execute' || command === 'fetch') marks.borrowsColumns = true
  if (runsNoCode) return
  marks.asksProcess ||= calls.includes('pg_backend_pid(') && ASKS_PROCESS.test(sql)
  const names = command === 'do' ? namesIn(sql) : words.map((word) => word.toLowerCase())
  marks.names = [...new Set([...marks.names, ...names, ...calls])]
  markWords(marks, words)
}

function preparedNameIn(words: readonly string[]): string | undefined {
  const [command, second] = words
  if (command === 'deallocate') return words.at(-1) === 'all' ? undefined : words.at(-1)
  if (command === 'execute' || command === 'prepare') return second
  const at = words.indexOf('execute')
  const isRun = command === 'explain' || (command === 'create' && words[at - 1] === 'as')
  return at > 0 && isRun ? words[at + 1] : undefined
}

function markWords(marks: Marks, words: readonly string[]): void {
  let before = ''
  for (const word of words) {
    if (WRITES.has(word)) marks.writes = true
    // SELECT INTO creates a table, perhaps in pg_temp.
    else if (word === 'into') marks.mayLeaveState ||= !WRITES.has(before)
    else if (LASTING_FUNCTIONS.has(word)) marks.hasLastingState = true
    else if (word === 'lastval') marks.callsLastval = true
    else if (word === 'hold') marks.pins ||= words[0] === 'declare' && before === 'with'
    else if (TEMPORARY.has(word)) marks.pins ||= isLastingTemporary(words, before)
    else if (word.startsWith('pg_')) {
      marks.pins ||= SESSION_LOCK.test(word)
      marks.changesState ||= word.startsWith('pg_advisory_unlock')
      // An update of this view calls `set_config`.
      marks.changesState ||= word === 'pg_settings' && marks.writes
    }
    before = word
  }
}

function isLastingTemporary(words: readonly string[], before: string): boolean {
  const isDropped = words.some((word, at) => word === 'commit' && words[at + 1] === 'drop')
  return BEFORE_TEMPORARY.has(before) && !words.includes('insert') && !isDropped
}

/** A SET whose name cannot be read pins its session. */
function markSet(marks: Marks, sql: string): void {
  if (LOCAL_SET.test(sql)) {
    marks.hasLocalSet = true
    return
  }
  marks.changesState = true
  if (KEYWORD_SET.test(sql)) return
  const name = SET_NAME.exec(sql)?.[1]?.replace(/["\s]/g, '').toLowerCase()
  if (name === undefined || UNREADABLE.test(name)) marks.hasHiddenSetting = true
  else marks.settingNames = [...new Set([...marks.settingNames, name])]
}

function markSettings(marks: Marks, sql: string): void {
  const { configures, names, isHidden } = settingsIn(sql)
  marks.changesState ||= configures
  marks.settingNames = [...new Set([...marks.settingNames, ...names])]
  marks.hasHiddenSetting ||= isHidden || names.some((name) => UNREADABLE.test(name))
  marks.hasLastingState ||= SETS_SEED.test(sql)
}

const STATE_TAG =
  /^(?:SET|RESET|DISCARD|DEALLOCATE|DECLARE|DO$|LISTEN|UNLISTEN|LOAD|PREPARE$|CREATE|CALL)/
const UNPIN_TAG = /^(?:DROP|CLOSE)/

/** Whether a CommandComplete tag, such as `SET`, shows a possible change of the session. */
export function isStateTag(tag: string, isPinned: boolean): boolean {
  return STATE_TAG.test(tag) || (isPinned && UNPIN_TAG.test(tag))
}
