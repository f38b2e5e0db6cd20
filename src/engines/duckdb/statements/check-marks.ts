/** Checks the marks of a statement (sql/column-marks.ts), once in each version of the schema. */
import { randomUUID } from 'node:crypto'
import { createCache } from '../../../base/core/cache.ts'
import { MeshError } from '../../../base/errors.ts'
import {
  columnsDigest,
  definitionDigest,
  namesDigest,
  recordDigest,
} from '../../../query-protocol/description.ts'
import {
  type AssumedColumns,
  COLUMNS_CHANGED,
  columnsQuery,
  readColumnMarks,
} from '../../../sql/column-marks.ts'
import { replaceParameters } from '../../../sql/parameters.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { NAMES_QUERY, readNames, type StoredNames } from '../../../sql/stored-names.ts'
import {
  recordParameters,
  TABLE_DEFINITION_QUERY,
  VIEW_DEFINITION_QUERY,
} from '../../../sql/table-record.ts'
import { viewDigest } from '../../../sql/view-notes.ts'
import { describeColumns, type Prepare } from './description.ts'

const RELATIONS_MAX = 1_024

/** Any object that is replaced whenever the schema changes; null if the version is unknown. */
export type SchemaIdentity = object | null

export interface MarkDeps {
  /** The version of the schema that `prepare` and `query` see. */
  readonly schema: SchemaIdentity
  readonly prepare: Prepare
  /** Null to check only columns, as for data files, which have no records. */
  readonly query: ((sql: string) => Promise<ReadonlyArray<readonly string[]>>) | null
  readonly isWrite: boolean
}

interface TableDigests {
  readonly exists: boolean
  readonly record: string
  readonly definition: string
}

class SchemaFacts {
  readonly version = randomUUID()
  /** The digests of columns, by the query that has them. */
  readonly columns = createCache<string>(RELATIONS_MAX)
  readonly tables = createCache<TableDigests>(RELATIONS_MAX)
  readonly views = createCache<string>(RELATIONS_MAX)
  names: StoredNames | null = null
}

const factsBySchema = new WeakMap<object, SchemaFacts>()

function factsOf(schema: SchemaIdentity): SchemaFacts {
  if (schema === null) return new SchemaFacts()
  if (!factsBySchema.has(schema)) factsBySchema.set(schema, new SchemaFacts())
  return factsBySchema.get(schema) as SchemaFacts
}

/** Returns a text that no other schema has, in any engine. */
export function versionOf(schema: SchemaIdentity): string {
  return factsOf(schema).version
}

/**
 * Refuses a statement whose translation has assumed other tables or types.
 * @throws MeshError ERR_SQL; the engine's own error
 */
export async function checkMarks(sql: string, deps: MarkDeps): Promise<void> {
  // Names come first, because asking for the columns of a dropped table fails.
  const marks = readColumnMarks(sql).sort((a, b) => Number(isOfName(b)) - Number(isOfName(a)))
  const schema = deps.schema ?? {}
  for (const mark of marks) {
    const fits = isOfName(mark)
      ? await fitsName(mark, factsOf(schema), deps)
      : mark.kind === 'view'
        ? await fitsView(mark, deps)
        : (await fitsColumns(mark, deps)) && (await fitsTable(mark, deps))
    if (fits) continue
    throw new MeshError('ERR_SQL', `the columns of ${mark.relation} have just changed`, {
      details: { kind: COLUMNS_CHANGED, started: 'no', relation: mark.relation },
      nextStep: 'Send the statement again.',
    })
  }
}

function isOfName({ kind, record }: AssumedColumns): boolean {
  return kind === 'exists' && record !== undefined
}

async function fitsName(
  mark: AssumedColumns,
  facts: SchemaFacts,
  { query }: MarkDeps,
): Promise<boolean> {
  const fits = (names: StoredNames): boolean =>
    namesDigest(names(...recordParameters(mark.relation))) === mark.record
  if (query === null || (facts.names !== null && fits(facts.names))) return true
  facts.names = readNames(await query(NAMES_QUERY))
  return fits(facts.names)
}

async function fitsColumns(mark: AssumedColumns, { schema, prepare }: MarkDeps): Promise<boolean> {
  if (mark.kind === 'exists') return true
  const { columns } = factsOf(schema)
  const sql = columnsQuery(mark.relation, mark.kind === 'type')
  // A view can change with the file that it reads, so a difference is always looked up.
  if (columns.get(sql) === mark.digest) return true
  const digest = columnsDigest(await describeColumns(sql, prepare))
  columns.set(sql, digest)
  return digest === mark.digest
}

async function fitsView({ relation, digest }: AssumedColumns, deps: MarkDeps): Promise<boolean> {
  const { views } = factsOf(deps.schema)
  if (deps.query === null || views.get(relation) === digest) return true
  const [row] = await deps.query(about(relation, VIEW_DEFINITION_QUERY))
  views.set(relation, viewDigest(row?.[0]))
  return views.get(relation) === digest
}

/** Writes a relation's schema and name in the place of a query's two parameters. */
function about(relation: string, query: string): string {
  const [schema, table] = recordParameters(relation)
  return replaceParameters(query, 'duckdb', (name) => sqlString(name === '1' ? schema : table))
}

async function fitsTable(mark: AssumedColumns, deps: MarkDeps): Promise<boolean> {
  const { kind, relation, digest, record, definition } = mark
  if (deps.query === null || (kind !== 'exists' && record === undefined)) return true
  const { tables } = factsOf(deps.schema)
  const fits = (found: TableDigests): boolean => {
    if (kind === 'exists') return String(found.exists) === digest
    const isRedefined = deps.isWrite && definition !== undefined && definition !== found.definition
    return found.record === record && !isRedefined
  }
  const known = tables.get(relation)
  if (known !== undefined && fits(known)) return true
  const [row] = await deps.query(about(relation, TABLE_DEFINITION_QUERY))
  const found = {
    exists: row !== undefined,
    record: recordDigest(row?.[0] ?? null),
    definition: definitionDigest(row?.[1]),
  }
  tables.set(relation, found)
  return fits(found)
}
