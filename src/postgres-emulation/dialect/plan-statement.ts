/**
 * Plans the statements that `typed/` does not translate, by changing single tokens: queries of the
 * catalogue, definitions, and DuckDB's own SQL with some of PostgreSQL's names in it.
 */
import { lockMark, TABLE_LOCK_MARK } from '../../sql/isolation-marks.ts'
import { sqlString } from '../../sql/quoting.ts'
import { firstWord } from '../../sql/statements.ts'
import { MeshError } from '../../base/errors.ts'
import { CATALOG_FUNCTIONS } from '../catalog/functions.ts'
import { SETTINGS } from '../catalog/facts/settings.ts'
import type { SessionValues } from './schema/expressions.ts'
import { startOf } from './schema/source.ts'
import { RULES } from './typed/functions/rules.ts'
import { isOffered } from './typed/types.ts'
import { explainOptions } from './typed/translate.ts'
import { isTranslated } from './schema/translate.ts'
import { CATALOG_IDS, linesOf } from '../catalog/server-tables.ts'
import type { StatementPlan } from '../catalog/types.ts'
import { putNullsFirst } from './clauses.ts'
import { Rewriter } from '../catalog/rewriting/rewriter.ts'
import { FUNCTION_SPELLINGS, SEQUENCE_FUNCTIONS, TYPE_SPELLINGS } from './spellings.ts'
import { StatementText } from './syntax/statement-text.ts'
import {
  type Fields,
  findNames,
  lastName,
  listOf,
  type NamedThings,
  statementOf,
  unwrap,
} from './syntax/syntax-tree.ts'

/** Values of `current_user` and similar names in this session. */
export interface SessionFacts {
  readonly user: string
  readonly database: string
  readonly version: string
  /** Name of the schema `public` in the database; `main` if absent. */
  readonly publicSchema?: string
  /** The schemas of the search path that exist; only `public` if absent. */
  readonly schemas?: readonly string[] | undefined
  /** False for an engine that gets the statements about its own tables unchanged. */
  readonly isDuckDb?: boolean
  /** Current value of a setting. */
  readonly setting?: ((name: string) => string | undefined) | undefined
}

const WORDS = [
  ...FUNCTION_SPELLINGS.keys(),
  ...['to_char', 'to_date', 'to_timestamp', 'generate_series', 'unnest', 'regexp_split_to_table'],
  ...['current_user', 'session_user', 'current_role', 'current_catalog', 'current_schema'],
  ...['current_schemas', 'current_database', 'current_setting', 'set_config', 'information_schema'],
  ...[
    'version',
    'format',
    'format_type',
    'obj_description',
    'col_description',
    'shobj_description',
  ],
  ...[
    'collate',
    'operator',
    'explain',
    'any',
    'all',
    'similar',
    'desc',
    'group',
    'lastval',
    'constraint',
    'conflict',
    'overriding',
  ],
]
/** A cheap test for PostgreSQL's names and syntax, without which nothing is changed. */
const MENTION = new RegExp(
  `\\b(?:pg_\\w+|reg[a-z]+|to_reg\\w+|has_\\w+_privilege|inet_\\w+|txid_\\w+|${WORDS.join('|')})\\b|"?public"?\\s*\\.|(?:::|\\bas)\\s*(?:${[...TYPE_SPELLINGS.keys()].join('|')})\\b|\\bu&['"]| [+-]\\d\\d(?::?\\d\\d)?'|~|'\\{|\\bfor\\s+(?:update|share|no|key)\\b`,
  'i',
)
/** Results that DuckDB names as PostgreSQL does: columns and aliases. */
const PLAIN_RESULT = String.raw`(?!(?:not|null|true|false|current_\w+|localtime\w*)\b)(?:\*|[a-z_"][\w".]*(?:\.\*)?)(?:\s+(?:as\s+)?[a-z_"][\w"]*)?`
/** A query with one list of results, all of them plain. */
const PLAIN_QUERY = new RegExp(
  String.raw`^\s*select\s+(?:distinct\s+)?${PLAIN_RESULT}(?:\s*,\s*${PLAIN_RESULT})*\s+from\b(?![\s\S]*\bselect\b)`,
  'i',
)

/** Matches an alias with capitals, which PostgreSQL turns into lower case. */
const CAPITAL_ALIAS = /\b[aA][sS]\s+\w*[A-Z]/

/** First words of statements that define objects, which are always parsed. */
const DEFINING = new Set(
  'CREATE ALTER DROP COMMENT TRUNCATE LOCK SET DO GRANT REVOKE REFRESH REINDEX CLUSTER'.split(' '),
)

export function mentionsPostgres(sql: string): boolean {
  if (DEFINING.has(firstWord(sql, 'duckdb'))) return true
  if (MENTION.test(sql) || CAPITAL_ALIAS.test(sql)) return true
  return /^\s*(?:select|with|\()/i.test(sql) && !PLAIN_QUERY.test(sql)
}

/** Returns the values that differ between sessions, as SQL. */
function sessionConstants({
  user,
  database,
  version,
  schemas = ['public'],
}: SessionFacts): Map<string, string> {
  const name = sqlString(user)
  return new Map([
    ['current_user', name],
    ['session_user', name],
    ['current_role', name],
    ['user', name],
    ['current_database', sqlString(database)],
    ['current_catalog', sqlString(database)],
    ['current_schema', schemas[0] === undefined ? 'NULL::VARCHAR' : sqlString(schemas[0])],
    ['version', sqlString(`PostgreSQL ${version} (ReedBase Mesh)`)],
    ['pg_backend_pid', '0'],
    ['pg_is_in_recovery', 'false'],
    ['inet_server_addr', 'NULL::VARCHAR'],
    ['inet_server_port', 'NULL::INTEGER'],
    ['inet_client_addr', 'NULL::VARCHAR'],
    ['inet_client_port', 'NULL::INTEGER'],
    ['txid_current', '0::BIGINT'],
  ])
}

const defaults = new Map(
  linesOf(SETTINGS).map(([name = '', value = '']) => [name.toLowerCase(), value]),
)

function defaultSetting(name: string): string | undefined {
  return defaults.get(name.toLowerCase())
}

export function sessionValues(session: SessionFacts): SessionValues {
  const { publicSchema = 'main', setting = defaultSetting } = session
  const timeZone = setting('TimeZone') ?? 'UTC'
  return { constants: sessionConstants(session), publicSchema, setting, timeZone }
}

const TRANSLATED = new Set([...RULES.keys()].map(({ name }) => name))
const SESSION_FUNCTIONS = sessionConstants({ user: '', database: '', version: '' })

export function isForCatalog(named: NamedThings): boolean {
  return named.relations.length === 0 ? asksCatalog(named) : named.relations.some(isOfCatalog)
}

/** @throws MeshError ERR_SQL when the statement joins the catalogue with the user's tables */
export function planStatement(sql: string, tree: unknown, session: SessionFacts): StatementPlan {
  const named = findNames(tree)
  const catalogued = named.relations.filter(isOfCatalog)
  const values = sessionValues(session)
  const isCatalog = isForCatalog(named)
  const other = named.relations.find((relation) => !isOfCatalog(relation))
  if (isCatalog && other !== undefined)
    throw new MeshError(
      'ERR_SQL',
      `${catalogued[0]?.name} is in PostgreSQL's catalogue, and cannot be queried together with ${other.name}`,
      {
        details: { kind: 'Not implemented', started: 'no' },
        nextStep: 'Send two statements, or use the duckdb_…() functions.',
      },
    )
  if (!isCatalog && session.isDuckDb === false) return { kind: 'mesh', sql }
  const text = new StatementText(sql)
  const root = unwrap(statementOf(tree))
  if (root[0] === 'ExplainStmt') spellExplain(text, root[1])
  const { publicSchema } = values
  const options = { ...values, isCatalog, aliases: named.aliases, schemas: session.schemas }
  new Rewriter(text, options).visit(tree, 'output')
  const [kind, fields] = root
  // The names in these statements have no positions in the tree.
  if (/^(?:CreateEnum|Drop|Comment)Stmt$/.test(kind))
    text.tokens.forEach(({ text: name }, at) => {
      const isSchema = name === 'public' && text.text(at + 1) === '.' && text.text(at - 1) !== '.'
      if (isSchema) text.replace(at, at, publicSchema)
    })
  if (!isCatalog && kind === 'LockStmt')
    return { kind: 'mesh', sql: tableLockSql(text, fields), originOf: () => 0 }
  if (!isCatalog && (kind === 'ConstraintsSetStmt' || isTranslated(kind, fields)))
    return { kind: 'mesh', sql: text.toString(), change: { kind, fields, text, session: values } }
  putNullsFirst(text)
  const nameLists = isCatalog ? nameListsOf(fields) : []
  return {
    kind: isCatalog ? 'catalog' : 'mesh',
    ...(text.isChanged ? { sql: text.toString(), originOf: text.origins() } : { sql }),
    ...(named.lists.size === 0 ? {} : { lists: named.lists }),
    ...(nameLists.length === 0 ? {} : { nameLists }),
  }
}

/** The parser's number for ACCESS SHARE, which a snapshot makes needless. */
const READERS_LOCK = 1

/** Writes LOCK TABLE as a query that locks its tables. All modes that keep out anyone are one. */
function tableLockSql(text: StatementText, { relations, mode, nowait }: Fields): string {
  const reads = listOf(relations).map((each) => {
    const first = startOf(text, unwrap(each)[1])
    let last = first
    while (text.text(last + 1) === '.') last += 2
    return `SELECT 1 FROM ${text.changedFrom(first, last)}`
  })
  const marks =
    mode === READERS_LOCK ? '' : lockMark('update', [], nowait !== true) + TABLE_LOCK_MARK
  return `SELECT 1 FROM (${reads.join(' UNION ALL ')} ${marks}) LIMIT 0`
}

/** Returns the positions of the results that collect names, and so have the type `name[]`. */
function nameListsOf(select: Fields): number[] {
  return listOf(select['targetList']).flatMap((target, at) => {
    const [, call] = unwrap(unwrap(target)[1]['val'])
    const column = lastName(unwrap(listOf(call['args'])[0])[1]['fields'])
    const isName = /^(?:(?:att|rel|con|nsp|typ)name|enumlabel)$/.test(column)
    return isName && lastName(call['funcname']) === 'array_agg' ? [at] : []
  })
}

function isOfCatalog({ schema, name }: NamedThings['relations'][number]): boolean {
  if (schema === '') return CATALOG_IDS.has(name)
  return schema === 'pg_catalog' || schema === 'information_schema'
}

/** Whether a statement without tables needs the catalogue. */
function asksCatalog({ functions, types, values }: NamedThings): boolean {
  const isAsked = (name: string): boolean =>
    CATALOG_FUNCTIONS.has(name) || SESSION_FUNCTIONS.has(name)
  // Sequences are in the database, although `nextval('ids'::regclass)` looks like the catalogue.
  if ([...functions].some((name) => SEQUENCE_FUNCTIONS.has(name))) return false
  // A value of the session beside a computation needs no catalogue.
  const others = [...functions].filter((name) => !SESSION_FUNCTIONS.has(name))
  const isComputed = others.every((name) => TRANSLATED.has(name)) && [...types].every(isOffered)
  const readsClock = [...values].some((value) => /DATE|TIME/.test(value))
  if (isComputed && (readsClock || others.length + types.size > 0)) return false
  return (
    [...functions].some(isAsked) ||
    [...types].some((type) => type.startsWith('reg')) ||
    [...values].some((value) => /USER|ROLE|CATALOG|SCHEMA/.test(value))
  )
}

function spellExplain(text: StatementText, explain: Fields): void {
  let last = 0
  if (text.text(1) === '(' && text.text(2) !== 'select') last = text.matching(1)
  while (/^(?:analyze|analyse|verbose)$/.test(text.text(last + 1))) last++
  if (last > 0) text.replace(1, last, explainOptions(explain).trim())
}
