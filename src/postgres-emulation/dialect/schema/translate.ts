/** Translates one of PostgreSQL's statements about tables into steps that DuckDB can run. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { EngineObjects } from '../../catalog/engine-objects.ts'
import type { StatementText } from '../syntax/statement-text.ts'
import { type Fields, findAll, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import {
  alterTable,
  dropDependents,
  keysTo,
  noConstraint,
  renameColumn,
  renameTable,
} from './alter-table.ts'
import { addColumn, addConstraint } from './definitions.ts'
import { checkCase, Draft, type Step, unsupported } from './draft.ts'
import { alterEnum, checkUnused, renameEnum } from './enums.ts'
import type { SessionValues } from './expressions.ts'
import { addIndex, dropIndex, findIndex } from './indexes.ts'
import {
  alterSequence,
  columnOf,
  createSequenceStatement,
  dropSequenceOf,
  ownerOf,
  readOptions,
  replaceSequence,
} from './sequences.ts'
import { unusedLeft } from './left-sequences.ts'
import { findToken } from './source.ts'
import {
  commentOn,
  isSameName,
  qualified,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import { createSequence } from './table-sql.ts'
import { nameOf } from './tables.ts'
import { checkRename, dropViewsOn } from './views.ts'

/** A parsed statement, with its text as DuckDB spells it. */
export interface SchemaStatement {
  readonly kind: string
  readonly fields: Fields
  readonly text: StatementText
  readonly session: SessionValues
  /** Returns the statement with its names resolved among these objects. @throws SessionError */
  readonly resolve?: (objects: EngineObjects) => Promise<SchemaStatement>
}

export interface SchemaChange {
  readonly steps: readonly Step[]
  readonly warnings: readonly string[]
  /** All tables after the change. */
  readonly tables: readonly Table[]
  /** The list of tables for the next statement; null if DuckDB must list them anew. */
  readonly listed: EngineObjects['tables'] | null
  /** The tables that would lose a user's triggers. */
  readonly rebuilt: readonly TableName[]
  readonly vacated: Draft['vacated']
  /** The outlines to list in detail before translating again. There are no steps then. */
  readonly missing: readonly string[]
}

interface Translation extends SchemaStatement {
  readonly draft: Draft
  /** Whether the transaction has updated rows. */
  readonly hasUpdated: boolean
}

/** Extensions whose usual functions DuckDB has built in. */
const EXTENSIONS: ReadonlySet<unknown> = new Set(['plpgsql', 'pgcrypto', 'uuid-ossp'])

const OWNER_IGNORED = 'OWNER TO changes nothing: a DuckDB database has one owner for everything'

const TRANSLATORS: Readonly<Record<string, (translation: Translation) => void>> = {
  CreateStmt: createTable,
  AlterTableStmt: (translation) => {
    const { draft, fields, text, session } = translation
    const name = draft.nameOf(fields['relation'])
    if (fields['missing_ok'] === true && !draft.isTaken(name)) return
    const isOwnerOnly = listOf(fields['cmds']).every(
      (each) => unwrap(each)[1]['subtype'] === 'AT_ChangeOwner',
    )
    if (isOwnerOnly && draft.isTaken(name)) draft.warnings.push(OWNER_IGNORED)
    else alterTable({ draft, text, session, table: draft.get(name) }, fields)
  },
  IndexStmt: ({ draft, fields, text, session, hasUpdated }) =>
    addIndex(
      { draft, text, session, table: draft.get(draft.nameOf(fields['relation'])) },
      fields,
      hasUpdated,
    ),
  DropStmt: drop,
  RenameStmt: rename,
  TruncateStmt: truncate,
  CommentStmt: comment,
  CreateSeqStmt: ({ draft, fields }) => createSequenceStatement(draft, fields),
  AlterSeqStmt: ({ draft, fields }) => {
    const name = draft.nameOf(fields['sequence'])
    if (fields['missing_ok'] !== true || draft.isTaken(name))
      alterSequence(draft, name, readOptions(fields['options']))
  },
  AlterOwnerStmt: ({ draft }) => draft.warnings.push(OWNER_IGNORED),
  AlterEnumStmt: ({ draft, fields }) => alterEnum(draft, fields),
  CreateExtensionStmt: ({ fields: { extname } }) => {
    if (!EXTENSIONS.has(extname))
      throw unsupported(`the extension ${String(extname)}`, 'Use a PostgreSQL server for it.')
  },
}

/** Statements that have no counterpart in DuckDB, with what they are about. */
const REFUSED: ReadonlyArray<readonly [RegExp, string]> = [
  [/^(?:Do|CreateFunction|AlterFunction|CreateTrig|CreateEventTrig|Rule)Stmt$/, 'procedural code'],
  [/^(?:Grant|GrantRole|\w+Role|\w+Policy|AlterDefaultPrivileges)Stmt$/, 'access control'],
  [/^(?:CreateDomain|AlterDomain|CreateRange|Define|CreateCast)Stmt$/, 'this kind of definition'],
  [/^(?:Createdb|Dropdb|AlterDatabase\w*)Stmt$/, 'managing databases'],
  [/^(?:AlterObjectSchema|RefreshMatView|Cluster|Reindex|CreateStats)Stmt$/, 'this statement'],
]

/**
 * Whether `translate` handles the statement. DuckDB runs the others as they are.
 * @throws SessionError for a statement that DuckDB has no counterpart of
 */
export function isTranslated(kind: string, fields: Fields): boolean {
  const refused =
    fields['objtype'] === 'OBJECT_MATVIEW'
      ? 'a materialized view'
      : REFUSED.find(([pattern]) => pattern.test(kind))?.[1]
  if (refused !== undefined) throw unsupported(refused, 'Use a PostgreSQL server for it.')
  const relation = (fields['relation'] ?? fields['sequence']) as Fields | undefined
  // The engine explains why it refuses temporary objects.
  if (relation?.['relpersistence'] === 't') return false
  const object = fields['removeType'] ?? fields['renameType'] ?? fields['objtype'] ?? 'OBJECT_TABLE'
  const objects = /^OBJECT_(?:TABLE|VIEW|COLUMN|TABCONSTRAINT|INDEX|SEQUENCE|SCHEMA|TYPE)$/
  return kind in TRANSLATORS && objects.test(String(object))
}

/** @throws SessionError */
export function translate(
  statement: SchemaStatement,
  objects: EngineObjects,
  hasUpdated: boolean,
): SchemaChange {
  const draft = new Draft(objects)
  try {
    for (const name of optionalNames(draft, statement.fields))
      checkCase(name.name, draft.holderOf(name))
    TRANSLATORS[statement.kind]?.({ ...statement, draft, hasUpdated })
  } catch (error) {
    if (draft.missing.size === 0) throw error
  }
  const isOnlyOfTables =
    /^(?:Create|AlterTable|Index)Stmt$/.test(statement.kind) ||
    /^OBJECT_(?:TABLE|INDEX)$/.test(String(statement.fields['removeType']))
  const { warnings, tables, rebuilt, vacated, missing } = draft
  return {
    steps: missing.size > 0 ? [] : draft.steps(),
    warnings,
    tables,
    listed: isOnlyOfTables ? draft.listedTables() : null,
    rebuilt,
    vacated,
    missing: [...missing],
  }
}

/** Returns the tables that a statement names, which saves most statements a second translation. */
export function namedTables({ fields }: SchemaStatement, { tables }: EngineObjects): string[] {
  const names = [
    ...findAll(fields, 'relation', 'pktable', 'RangeVar').map(({ relname }) => relname),
    ...findAll([fields['objects'], fields['object']], 'String').map(({ sval }) => sval),
  ]
  // DuckDB derives the name of a key from its table's, and an outline lacks such keys.
  const mayOwn = (table: string): boolean =>
    'renameType' in fields && String(names[0]).startsWith(`${table}_`)
  return tables
    .map((table) => String(table['table_name']))
    .filter((table) => mayOwn(table) || names.some((name) => isSameName(table, String(name))))
}

/** Returns the names after IF EXISTS or IF NOT EXISTS. */
function optionalNames(draft: Draft, fields: Fields): TableName[] {
  if (fields['missing_ok'] !== true && fields['if_not_exists'] !== true) return []
  const { relation = fields['sequence'], idxname, objects } = fields
  if (relation === undefined)
    return listOf(objects).map((each) => draft.dottedName(namesOf(unwrap(each)[1]['items'])))
  const name = draft.nameOf(relation)
  return [typeof idxname === 'string' ? { ...name, name: idxname } : name]
}

function runUnchanged({ draft, text }: Translation): void {
  draft.after.push(text.toString())
}

function createTable({ draft, fields, text, session }: Translation): void {
  const name = draft.nameOf(fields['relation'])
  if (fields['if_not_exists'] === true && draft.isTaken(name)) return
  draft.checkFree(name)
  const elements = listOf(fields['tableElts']).map(unwrap)
  const isDerived = ['inhRelations', 'partspec', 'ofTypename'].some((field) => field in fields)
  if (isDerived || elements.some(([kind]) => kind === 'TableLikeClause'))
    throw unsupported('PARTITION, INHERITS, OF or LIKE', 'Create a table with its own columns.')
  const table: Table = {
    schema: name.schema,
    name: name.name,
    columns: [],
    constraints: [],
    indexes: [],
    comment: null,
    quoted: [name.schema, name.name],
    hasEngineOptions: false,
  }
  draft.tables.push(table)
  draft.change(table)
  const definition = { draft, text, session, table }
  const constraints = elements.flatMap(([kind, element]) =>
    kind === 'ColumnDef' ? addColumn(definition, element) : [element],
  )
  // A foreign key may refer to a key of the same table.
  const isForeign = ({ contype }: Fields): number => Number(contype === 'CONSTR_FOREIGN')
  for (const constraint of constraints.toSorted((a, b) => isForeign(a) - isForeign(b)))
    addConstraint(definition, constraint)
}

function drop(translation: Translation): void {
  const { draft, fields } = translation
  const mayMiss = fields['missing_ok'] === true
  const objects = listOf(fields['objects'])
  const names = objects.map((each) => draft.dottedName(namesOf(unwrap(each)[1]['items'])))
  switch (fields['removeType']) {
    case 'OBJECT_INDEX':
      for (const name of names) dropIndex(draft, name, fields)
      return
    case 'OBJECT_TABLE': {
      const present = names.filter((name) => !mayMiss || draft.find(name) !== undefined)
      return dropTables(
        translation,
        present.map((name) => draft.get(name)),
      )
    }
    case 'OBJECT_VIEW':
      dropViewsOn(draft, names, fields)
      draft.after.push(
        ...names.map((name) => `DROP VIEW ${mayMiss ? 'IF EXISTS ' : ''}${qualified(name)}`),
      )
      return
    case 'OBJECT_SCHEMA':
      for (const name of namesOf(objects)) dropSchema(translation, draft.schemaOf(name))
      return
    case 'OBJECT_SEQUENCE':
      for (const name of names) dropSequence(translation, name)
      return
    case 'OBJECT_TYPE':
      if (fields['behavior'] === 'DROP_CASCADE')
        for (const type of objects)
          checkUnused(draft, draft.dottedName(namesOf(unwrap(type)[1]['names'])))
      return runUnchanged(translation)
    default:
      runUnchanged(translation)
  }
}

function dropTables({ draft, fields }: Translation, tables: readonly Table[]): void {
  dropViewsOn(draft, tables, fields)
  draft.tables = draft.tables.filter((table) => !tables.includes(table))
  for (const table of tables) {
    dropDependents(draft, keysTo(draft, draft.need(table)), fields, `table ${table.name}`)
    draft.between.push(...table.columns.flatMap((column) => dropSequenceOf(table, column)))
  }
}

function dropSchema(translation: Translation, schema: string): void {
  const { draft, fields } = translation
  if (schema === 'main') throw unsupported('dropping the schema public', 'Drop its tables.')
  const isCascade = fields['behavior'] === 'DROP_CASCADE'
  const tables = draft.tables.filter((table) => isSameName(table.schema, schema))
  const views = draft.objects.views.map((view) => nameOf(view, 'view_name'))
  if (isCascade) {
    dropViewsOn(
      draft,
      views.filter((view) => isSameName(view.schema, schema)),
      fields,
    )
    dropTables(translation, tables)
  } else
    for (const left of unusedLeft(draft.objects, (each) => isSameName(each.schema, schema)))
      draft.between.push(`DROP SEQUENCE ${qualified(left)}`)
  const start = fields['missing_ok'] === true ? 'DROP SCHEMA IF EXISTS' : 'DROP SCHEMA'
  draft.after.push(`${start} ${sqlIdentifier(schema)}${isCascade ? ' CASCADE' : ''}`)
}

/** Drops a sequence. DuckDB's CASCADE would drop the tables that use it, not their defaults. */
function dropSequence({ draft, fields }: Translation, name: TableName): void {
  const [table, column] = ownerOf(draft, name) ?? []
  if (table !== undefined && column !== undefined && column.identity === undefined) {
    column.sequence = undefined
    if (fields['behavior'] === 'DROP_CASCADE') column.default = null
    draft.rebuild(table)
  }
  const start = fields['missing_ok'] === true ? 'DROP SEQUENCE IF EXISTS' : 'DROP SEQUENCE'
  draft.after.push(`${start} ${qualified(name)}`)
}

function rename(translation: Translation): void {
  const { draft, fields, text } = translation
  const from = String(fields['subname'])
  const [to, last] = [String(fields['newname']), findToken(text, 0, 'to') + 1]
  text.replace(last, last, sqlIdentifier(to))
  const { renameType: kind, relation } = fields
  if (kind === 'OBJECT_TYPE')
    return renameEnum(draft, draft.dottedName(namesOf(unwrap(fields['object'])[1]['items'])), to)
  if (relation === undefined) throw unsupported('renaming a schema', 'Create another schema.')
  const name = draft.nameOf(relation)
  if (fields['missing_ok'] === true && !draft.isTaken(name)) return
  const holder = draft.find(name) ?? findIndex(draft, name)?.[0]
  holder?.quoted.push(to)
  if (kind === 'OBJECT_COLUMN')
    return renameColumn(draft, draft.get(name), columnOf(draft.get(name), from), to)
  if (kind === 'OBJECT_TABCONSTRAINT') return renameConstraint(draft, draft.get(name), from, to)
  const table = draft.find(name)
  if (table !== undefined) return renameTable(draft, draft.need(table), to)
  draft.checkFree({ schema: name.schema, name: to })
  checkRename(draft, name)
  if (!draft.isTaken(name)) return runUnchanged(translation)
  const keyed = draft.tables.find(
    ({ schema, constraints }) =>
      schema === name.schema && constraints.some((each) => each.name === name.name),
  )
  const [indexed, owner] = [findIndex(draft, name), ownerOf(draft, name)]
  if (indexed !== undefined) {
    indexed[1].name = to
    draft.rebuild(indexed[0])
  } else if (keyed !== undefined) renameConstraint(draft, keyed, name.name, to)
  else if (owner?.[1].sequence !== undefined)
    replaceSequence(draft, ...owner, { ...owner[1].sequence, name: to })
  else runUnchanged(translation)
}

function renameConstraint(draft: Draft, table: Table, from: string, to: string): void {
  const constraint = table.constraints.find(({ name }) => name === from)
  if (constraint === undefined) throw noConstraint(table, from)
  constraint.name = to
  constraint.isUnnamed = false
  if (constraint.kind !== 'c') return draft.change(table)
  // The name is a part of the check's error.
  draft.rebuild(table)
}

function truncate({ draft, fields }: Translation): void {
  const named = listOf(fields['relations']).map((each) => draft.nameOf(unwrap(each)[1]))
  const tables = new Set(named.map((name) => draft.get(name)))
  for (const table of tables)
    for (const key of keysTo(draft, table)) {
      const isCascade = fields['behavior'] === 'DROP_CASCADE'
      // DuckDB's own key refuses only if a row is referenced.
      if (key.reference.keptBy === 'engine' && !isCascade) continue
      if (!tables.has(key.table) && !isCascade)
        throw new SessionError(
          '0A000',
          'cannot truncate a table referenced in a foreign key constraint',
          {
            hint: `Truncate table "${key.table.name}" at the same time, or add CASCADE.`,
          },
        )
      tables.add(key.table)
    }
  for (const table of tables) {
    const restarted = fields['restart_seqs'] === true ? table.columns : []
    draft.change(table, `TRUNCATE ${qualified(table)}`)
    // A rollback undoes a new sequence, but would not undo `setval`.
    for (const column of restarted) {
      if (column.sequence === undefined) continue
      draft.rebuild(table, 'empty')
      const create = createSequence(table.schema, column.sequence)
      draft.between.push(...dropSequenceOf(table, column), create)
    }
  }
}

function comment(translation: Translation): void {
  const { draft, fields } = translation
  const parts = namesOf(unwrap(fields['object'])[1]['items'])
  const value = (fields['comment'] as string | undefined) ?? null
  const isColumn = fields['objtype'] === 'OBJECT_COLUMN'
  const table = draft.find(draft.dottedName(isColumn ? parts.slice(0, -1) : parts))
  if (fields['objtype'] === 'OBJECT_TABCONSTRAINT')
    throw unsupported('a comment on a constraint', 'Comment on the table instead.')
  if (table === undefined) return runUnchanged(translation)
  draft.need(table)
  if (isColumn) {
    const column = sqlIdentifier(columnOf(table, parts.at(-1) ?? '').name)
    return draft.change(table, commentOn(`COLUMN ${qualified(table)}.${column}`, value))
  }
  table.comment = value
  draft.change(table)
}
