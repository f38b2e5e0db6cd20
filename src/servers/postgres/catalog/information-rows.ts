/** Rows of `information_schema` for the tables of a database. */
import { type CatalogRow, OWNER } from './server-tables.ts'
import type { UserColumn, UserConstraint, UserDatabase, UserRelation } from './user-objects.ts'

const KIND_NAMES = { p: 'PRIMARY KEY', u: 'UNIQUE', f: 'FOREIGN KEY', c: 'CHECK' } as const

/** Precision in bits, which PostgreSQL reports for numbers without a scale. */
const PRECISIONS: Readonly<Record<string, number>> = {
  int2: 16,
  int4: 32,
  int8: 64,
  float4: 24,
  float8: 53,
}

export function informationRows(user: UserDatabase): ReadonlyMap<string, CatalogRow[]> {
  const { name: database, relations, constraints, schemas } = user
  const keys = constraints.filter(({ kind }) => kind !== 'c')
  const rows: Readonly<Record<string, CatalogRow[]>> = {
    schemata: [...schemas.keys(), 'pg_catalog', 'information_schema'].map((name) => ({
      catalog_name: database,
      schema_name: name,
      schema_owner: OWNER,
    })),
    tables: relations.map((relation) => ({
      ...tableColumnsOf(database, relation),
      table_type: relation.kind === 'v' ? 'VIEW' : 'BASE TABLE',
      is_insertable_into: relation.kind === 'v' ? 'NO' : 'YES',
      is_typed: 'NO',
    })),
    views: relations
      .filter(({ kind }) => kind === 'v')
      .map((relation) => ({ ...tableColumnsOf(database, relation), is_updatable: 'NO' })),
    columns: relations.flatMap((relation) =>
      relation.columns.map((column) => columnRow(database, relation, column)),
    ),
    table_constraints: constraints.map((constraint) => ({
      ...nameOf(database, constraint),
      ...tableColumnsOf(database, constraint.relation),
      constraint_type: KIND_NAMES[constraint.kind],
      is_deferrable: 'NO',
      initially_deferred: 'NO',
      enforced: 'YES',
    })),
    key_column_usage: keys.flatMap((constraint) =>
      constraint.columns.map(({ name }, index) => ({
        ...nameOf(database, constraint),
        ...tableColumnsOf(database, constraint.relation),
        column_name: name,
        ordinal_position: index + 1,
        position_in_unique_constraint: constraint.kind === 'f' ? index + 1 : null,
      })),
    ),
    constraint_column_usage: constraints.flatMap((constraint) =>
      usedColumns(constraint).map(({ name }) => ({
        ...nameOf(database, constraint),
        ...tableColumnsOf(database, constraint.referenced ?? constraint.relation),
        column_name: name,
      })),
    ),
    referential_constraints: constraints
      .filter(({ kind }) => kind === 'f')
      .map((constraint) => referenceRow(database, constraint)),
    check_constraints: constraints
      .filter(({ kind }) => kind === 'c')
      .map((constraint) => ({
        ...nameOf(database, constraint),
        check_clause: constraint.definition.replace(/^CHECK /, ''),
      })),
  }
  return new Map(Object.entries(rows).map(([name, table]) => [`information_schema.${name}`, table]))
}

function tableColumnsOf(database: string, { schema, name }: UserRelation): CatalogRow {
  return { table_catalog: database, table_schema: schema, table_name: name }
}

function nameOf(database: string, { name, relation }: UserConstraint): CatalogRow {
  return {
    constraint_catalog: database,
    constraint_schema: relation.schema,
    constraint_name: name,
  }
}

function usedColumns(constraint: UserConstraint): readonly UserColumn[] {
  return constraint.referenced === null ? constraint.columns : constraint.referencedColumns
}

function referenceRow(database: string, constraint: UserConstraint): CatalogRow {
  return {
    ...nameOf(database, constraint),
    unique_constraint_catalog: database,
    unique_constraint_schema: constraint.index?.relation.schema ?? null,
    unique_constraint_name: constraint.index?.name ?? null,
    match_option: 'NONE',
    update_rule: 'NO ACTION',
    delete_rule: 'NO ACTION',
  }
}

function columnRow(database: string, relation: UserRelation, column: UserColumn): CatalogRow {
  const { type, modifier } = column.type
  const binary = PRECISIONS[type.name]
  const isTime = /^(?:date|time)/.test(type.name)
  const isDecimal = type.name === 'numeric' && modifier >= 0
  const isInteger = type.name.startsWith('int') && type.name !== 'interval'
  return {
    ...tableColumnsOf(database, relation),
    column_name: column.name,
    ordinal_position: column.number,
    column_default: column.default,
    is_nullable: column.isNullable ? 'YES' : 'NO',
    data_type: type.name.startsWith('_') ? 'ARRAY' : type.shown,
    character_octet_length: type.name === 'text' ? 1_073_741_824 : null,
    numeric_precision: isDecimal ? (modifier - 4) >> 16 : (binary ?? null),
    numeric_precision_radix: type.name === 'numeric' ? 10 : binary === undefined ? null : 2,
    numeric_scale: isDecimal ? (modifier - 4) & 0xffff : isInteger ? 0 : null,
    datetime_precision: isTime ? (type.name === 'date' ? 0 : 6) : null,
    udt_catalog: database,
    udt_schema: 'pg_catalog',
    udt_name: type.name,
    dtd_identifier: String(column.number),
    is_self_referencing: 'NO',
    is_identity: 'NO',
    identity_cycle: 'NO',
    is_generated: 'NEVER',
    is_updatable: relation.kind === 'v' ? 'NO' : 'YES',
  }
}
