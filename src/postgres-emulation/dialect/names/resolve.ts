/**
 * Decides which object each name of a statement stands for, as PostgreSQL does, and writes its
 * schema into the text. DuckDB and the rest of the port then look only in `main` for a name without
 * a schema, and ignore case. A name by which they would change another object never reaches them.
 */
import { isTemporarySchema } from '../../../sql/hidden-schemas.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { SCHEMA_ITSELF, type StoredName, type StoredNames } from '../../../sql/stored-names.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { cannotTell, unsupported } from '../schema/draft.ts'
import { isSpellingOf } from '../schema/tables.ts'
import { nameParts, StatementText } from '../syntax/statement-text.ts'
import type { Difference } from '../typed/context.ts'
import { nameSql } from '../typed/sql-text.ts'
import type { NameUse } from './name-uses.ts'

export interface NameScope {
  readonly names: StoredNames
  readonly path: readonly string[]
  readonly database: string
  /** A read that finds nothing by PostgreSQL's rules still gets what DuckDB finds. */
  readonly isChange: boolean
  /** `duckdb` ignores case. `unparsed` may be DuckDB's SQL, which names what DuckDB has created. */
  readonly dialect: 'postgres' | 'unparsed' | 'duckdb'
}

export interface Resolved {
  /** Null if every name stays as it is written. */
  readonly text: StatementText | null
  readonly values: readonly QueryValue[] | null
  /** The schema and the name of a table that the statement creates. */
  readonly newTable: readonly [string, string] | null
  /** The quoted names of the tables that it uses, whose columns a new table may take over. */
  readonly quoted: readonly string[]
  /** The warnings about tables that a read finds, and PostgreSQL would not. */
  readonly warnings?: readonly Difference[]
}

/** Takes the place of a name after IF EXISTS by which only DuckDB would find an object. */
const NO_OBJECT = 'reedbase: no such object'

/** @throws SessionError */
export function resolveNames(
  sql: string,
  uses: readonly NameUse[],
  scope: NameScope,
  values: readonly QueryValue[] | null = null,
): Resolved {
  const resolver = new Resolver(scope)
  let text: StatementText | null = null
  for (const use of uses) {
    const { at, parameter } = use
    const value = parameter === undefined ? '' : values?.[parameter]
    if (value === undefined) continue
    const written = typeof value === 'string' && value !== '' ? nameParts(value) : use.parts
    resolver.typed = () => (typeof value === 'string' && value !== '' ? value : typedName(sql, use))
    const parts = resolver.resolve({ ...use, parts: written })
    if (parts === null) continue
    const name = parts.map(nameSql).join('.')
    text ??= new StatementText(sql)
    if (parameter !== undefined) values = values?.with(parameter, name) ?? null
    else if (text.tokens[at]?.kind === 'string') text.replace(at, at, sqlString(name))
    // Only the schema is added, so that a new table keeps its case in DuckDB's SQL.
    else if (use.kind === 'table' && written.length === 1 && parts.length === 2)
      text.before(at, `${nameSql(parts[0] as string)}.`)
    else text.replace(at, at + 2 * written.length - 2, name)
  }
  const { newTable, quoted, warnings } = resolver
  return { text, values, newTable, quoted, warnings }
}

function typedName(sql: string, { at, parts }: NameUse): string {
  const text = new StatementText(sql)
  return text.written(text.tokens[at]?.kind === 'string' ? at : at + 2 * parts.length - 2)
}

class Resolver {
  /** Returns the current name with the capitals that the client has typed. */
  typed = (): string => ''
  newTable: Resolved['newTable'] = null
  readonly quoted: string[] = []
  readonly warnings: Difference[] = []
  readonly #scope: NameScope
  /** The schema of the object that is defined. DuckDB looks there first for names within it. */
  #home: string | undefined
  #isView = false

  constructor(scope: NameScope) {
    this.#scope = scope
  }

  /** Returns the name to write instead; null if it stays. @throws SessionError */
  resolve(use: NameUse): readonly string[] | null {
    const { kind, role, parts } = use
    const { isChange, path, database, dialect } = this.#scope
    const [name, written, catalog = database] = parts.toReversed()
    if (name === undefined) return this.#computed()
    if (isChange && dialect === 'postgres' && !isSpellingOf(catalog, database))
      throw new SessionError(
        '0A000',
        `cross-database references are not implemented: ${parts.join('.')}`,
        {
          hint: `Connect to the database "${catalog}", or leave its name out.`,
        },
      )
    if (kind === 'schema') return this.#schema(use, name)
    if (role === 'create') return this.#created(use, name, written)
    if (!isChange && written !== undefined) {
      if (dialect !== 'postgres' || kind !== 'table') return null
      const schema = this.#engineSchema(written)
      if (!this.#holds(schema, use, name)) this.#warnOfNamesake(schema, use, name)
      return null
    }
    // Some files have a schema `public` beside `main`, which has the tables created without one.
    const schemas =
      written === undefined
        ? path.flatMap((each) => (each === 'public' ? ['main', each] : each))
        : [this.#engineSchema(written)]
    const schema =
      schemas.find((each) => this.#holds(each, { ...use, role: 'change' }, name)) ??
      schemas.find((each) => this.#holds(each, use, name))
    if (this.#isView && isTemporarySchema(schema))
      throw unsupported('a view of a temporary table', 'Create another temporary table instead.')
    if (role !== 'read' && kind === 'table') this.#home ??= schema
    const home = this.#home ?? 'main'
    if (schema === 'main' && home !== 'main') {
      const isHidden = kind === 'type' && this.#namesakes(home, use, name).length > 0
      if (kind === 'sequence' || isHidden) return [schema, name]
    }
    if (schema !== undefined)
      return written !== undefined || schema === 'main' ? null : [schema, name]
    if (!isChange) {
      const alike = schemas.find((each) => this.#namesakes(each, use, name).length > 0)
      if (dialect === 'postgres') this.#warnOfNamesake(alike ?? 'main', use, name)
      return alike === undefined || alike === 'main' ? null : [alike, name]
    }
    // DuckDB also takes the name of the database for `main`.
    const triesMain = written === undefined || (written === database && dialect === 'postgres')
    const [other] = [...schemas, ...(triesMain ? ['main', home] : [])].flatMap((each) =>
      this.#namesakes(each, use, name),
    )
    const isOffPath = role !== 'read' && written === undefined && !schemas.includes('main')
    return other === undefined && !isOffPath ? null : missing(use, other)
  }

  #warnOfNamesake(schema: string, use: NameUse, name: string): void {
    const [found] = this.#namesakes(schema, use, name)
    if (found === undefined) return
    const meant = `${found.schema === 'main' ? 'public' : nameSql(found.schema)}.${nameSql(found.name)}`
    this.warnings.push({
      isOnce: true,
      message: `PostgreSQL would not find "${use.parts.join('.')}", which is read as ${meant}`,
      hint: `Write ${meant} if you mean that ${found.kind}.`,
    })
  }

  #engineSchema(name: string): string {
    return name === 'public' && !this.#hasSchema(name) ? 'main' : name
  }

  #hasSchema(name: string): boolean {
    if (name === 'main') return true
    return this.#scope.names(name, SCHEMA_ITSELF).some((each) => this.#fits(name, each, 'read'))
  }

  #namesakes(schema: string, { kind }: NameUse, name: string): StoredName[] {
    return this.#scope
      .names(schema, name)
      .filter((each) => (each.kind === 'type') === (kind === 'type'))
  }

  /**
   * Only tables record their quoted names. So a change must type the capitals of any other object,
   * and quote them if the database's tables have quotes.
   */
  #fits(written: string, stored: StoredName, role: NameUse['role']): boolean {
    const { kind, name, quoted, isAmongQuoted } = stored
    const { dialect } = this.#scope
    if (dialect === 'duckdb' || written === name) return true
    const isExact =
      dialect === 'postgres' && role !== 'read' && kind !== 'table' && kind !== 'index'
    if (isExact && (isAmongQuoted || !this.typed().includes(name))) return false
    return isSpellingOf(written, name, quoted)
  }

  /** Whether the schema has the object. @throws SessionError if that is of another kind */
  #holds(schema: string, use: NameUse, name: string): boolean {
    if (use.isReference && this.newTable?.[0] === schema && this.newTable[1] === name) return true
    const found = this.#namesakes(schema, use, name).filter((each) =>
      use.isExact === true
        ? each.name === name && each.schema === schema
        : this.#fits(name, each, use.role),
    )
    if (found.length === 0 || !this.#hasSchema(schema)) return false
    this.quoted.push(...found.flatMap(({ quoted }) => quoted ?? []))
    if (use.kind === 'table' || use.kind === 'index' || found.some(({ kind }) => kind === use.kind))
      return true
    throw new SessionError('42809', `"${name}" is not a ${use.kind}`, {
      hint: `Use the statement for this ${found[0]?.kind}, or write the schema of the ${use.kind}.`,
    })
  }

  /** Returns the schema in which the path creates objects. */
  #firstSchema(): string | undefined {
    const first = this.#scope.path.find(
      (name) =>
        /^(?:public|pg_catalog|pg_temp)$/.test(name) ||
        (this.#hasSchema(name) && !isTemporarySchema(name)),
    )
    return first === 'public' ? 'main' : first
  }

  #created(use: NameUse, name: string, written: string | undefined): readonly string[] | null {
    const { names, database, dialect } = this.#scope
    const schema = written === undefined ? this.#firstSchema() : this.#engineSchema(written)
    const hint = 'Write a schema before the name, or begin search_path with one that exists.'
    if (schema === undefined)
      throw new SessionError('3F000', 'no schema has been selected to create in', { hint })
    if (schema === 'pg_temp') throw unsupported('creating in pg_temp through search_path', hint)
    if (isTemporarySchema(schema) && use.kind !== 'table')
      throw unsupported(`a temporary ${use.kind}`, 'Only tables can be temporary.')
    this.#isView = use.kind === 'view'
    if (schema === 'pg_catalog')
      throw new SessionError('42501', `permission denied to create "pg_catalog.${name}"`, { hint })
    if (!this.#hasSchema(schema) && (schema !== database || dialect === 'postgres'))
      missing({ ...use, kind: 'schema', parts: [schema] }, names(schema, SCHEMA_ITSELF)[0])
    const [other] = this.#namesakes(schema, use, name)
    if (other !== undefined && !this.#fits(name, other, 'create'))
      throw cannotTell(name, other.name)
    this.#home = schema
    if (other === undefined && use.kind === 'table') this.newTable = [schema, name]
    if (written === undefined && schema !== 'main') return [schema, name]
    return use.kind === 'table' || dialect === 'duckdb' ? null : use.parts
  }

  #schema(use: NameUse, name: string): readonly string[] | null {
    const { names, dialect } = this.#scope
    if (dialect === 'duckdb') return null
    const [other] = names(name, SCHEMA_ITSELF)
    if (
      other === undefined ||
      (use.isExact ? other.name === name : this.#fits(name, other, use.role))
    )
      return use.role === 'create' ? use.parts.with(-1, this.#engineSchema(name)) : null
    if (use.role === 'create') throw cannotTell(name, other.name)
    return missing(use, other)
  }

  #computed(): null {
    if (!this.#scope.isChange || this.#firstSchema() === 'main') return null
    throw unsupported(
      'finding a computed name through search_path',
      'Pass the name as a constant or a parameter.',
    )
  }
}

/** @throws SessionError unless the statement says IF EXISTS */
function missing({ kind, role, parts }: NameUse, other: StoredName | undefined): string[] {
  if (role === 'optional') return [NO_OBJECT]
  const code = kind === 'schema' ? '3F000' : kind === 'type' || kind === 'index' ? '42704' : '42P01'
  const schema = other?.schema === 'main' ? 'public' : (other?.schema ?? '')
  const meant = (kind === 'schema' ? [schema] : [schema, other?.name ?? '']).map(nameSql).join('.')
  throw new SessionError(
    code,
    `${code === '42P01' ? 'relation' : kind} "${parts.join('.')}" does not exist`,
    {
      hint: other
        ? `Write ${meant} if you mean that ${other.kind}.`
        : 'Check the name and search_path.',
    },
  )
}
