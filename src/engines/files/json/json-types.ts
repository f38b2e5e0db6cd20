/** The types of columns and of the values inside their lists, maps and objects. */
import duckdb from '@duckdb/node-bindings'
import {
  DuckDBListType,
  DuckDBLogicalType,
  DuckDBMapType,
  DuckDBStructType,
  DuckDBTypeId,
  type DuckDBType,
} from '@duckdb/node-api'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'

export interface ColumnShape {
  readonly name: string
  readonly type: DuckDBType
}

/** All scalar values at one path, which may lead through lists, maps and objects. */
export interface Leaf {
  readonly type: string
  /** A table, or a query in SQL, that has the values in the column `name`. */
  readonly source: string
  readonly name: string
  /** Identifies the leaf, also across two tables. */
  readonly path: string
  /** The column that holds the leaf. */
  readonly column: string
  /** The path for messages, such as `items[].price`. */
  readonly label: string
}

/** The conversion of the values of one leaf. Each part is SQL. */
export interface Conversion {
  readonly type: string
  /** The value to cast to the type, if it is not the cell itself. */
  readonly value?: (cell: string) => string
}

export async function columnShapes(
  connection: duckdb.Connection,
  target: string,
): Promise<ColumnShape[]> {
  const result = await duckdb.query(connection, `SELECT * FROM ${target} LIMIT 0`)
  return Array.from({ length: duckdb.column_count(result) }, (_, index) => ({
    name: duckdb.column_name(result, index),
    type: DuckDBLogicalType.create(duckdb.column_logical_type(result, index)).asType(),
  }))
}

export function leavesOf({ name, type }: ColumnShape, target: string): Leaf[] {
  return findLeaves(type, {
    source: target,
    name,
    path: JSON.stringify(name),
    column: name,
    label: name,
  })
}

function findLeaves(type: DuckDBType, leaf: Omit<Leaf, 'type'>): Leaf[] {
  const cell = sqlIdentifier(leaf.name)
  const inside = (part: DuckDBType, value: string, step: string, label = step): Leaf[] =>
    findLeaves(part, {
      source: `(SELECT ${value} AS v FROM ${leaf.source})`,
      name: 'v',
      path: leaf.path + step,
      column: leaf.column,
      label: leaf.label + label,
    })
  if (type instanceof DuckDBListType) return inside(type.valueType, `unnest(${cell})`, '[]')
  if (type instanceof DuckDBMapType)
    return inside(type.valueType, `unnest(map_values(${cell}))`, '{}')
  if (type instanceof DuckDBStructType)
    return type.entryNames.flatMap((key, index) =>
      inside(
        type.entryTypes[index] as DuckDBType,
        `struct_extract(${cell}, ${sqlString(key)})`,
        JSON.stringify(key),
        `.${key}`,
      ),
    )
  return [{ ...leaf, type: typeName(type) }]
}

function typeName(type: DuckDBType): string {
  return type.alias ?? (type.typeId === DuckDBTypeId.SQLNULL ? 'NULL' : type.toString())
}

interface ColumnConversion {
  readonly type: string
  readonly value: (cell: string) => string
}

/** Combines the conversions of the leaves, by path, into the conversion of the column. */
export function columnConversion(
  { name, type }: ColumnShape,
  conversions: ReadonlyMap<string, Conversion>,
): ColumnConversion {
  return convert(type, JSON.stringify(name), 0, conversions)
}

function convert(
  type: DuckDBType,
  path: string,
  depth: number,
  conversions: ReadonlyMap<string, Conversion>,
): ColumnConversion {
  const inside = (part: DuckDBType, step: string): ColumnConversion =>
    convert(part, path + step, depth + 1, conversions)
  const item = `v${depth}`
  if (type instanceof DuckDBListType) {
    const part = inside(type.valueType, '[]')
    return {
      type: `${part.type}[]`,
      value: (cell) => `list_transform(${cell}, lambda ${item}: ${part.value(item)})`,
    }
  }
  if (type instanceof DuckDBMapType) {
    const part = inside(type.valueType, '{}')
    return {
      type: `MAP(VARCHAR, ${part.type})`,
      value: (cell) =>
        `map(map_keys(${cell}), list_transform(map_values(${cell}), lambda ${item}: ${part.value(item)}))`,
    }
  }
  if (type instanceof DuckDBStructType) {
    const parts = type.entryNames.map((key, index) => ({
      key,
      ...inside(type.entryTypes[index] as DuckDBType, JSON.stringify(key)),
    }))
    const fields = (cell: string): string =>
      parts
        .map(
          ({ key, value }) =>
            `${sqlIdentifier(key)} := ${value(`struct_extract(${cell}, ${sqlString(key)})`)}`,
        )
        .join(', ')
    return {
      type: `STRUCT(${parts.map((part) => `${sqlIdentifier(part.key)} ${part.type}`).join(', ')})`,
      value: (cell) => `CASE WHEN ${cell} IS NOT NULL THEN struct_pack(${fields(cell)}) END`,
    }
  }
  const conversion = conversions.get(path)
  if (conversion === undefined) return { type: typeName(type), value: (cell) => cell }
  const { value = (cell: string) => cell } = conversion
  return { type: conversion.type, value: (cell) => `CAST(${value(cell)} AS ${conversion.type})` }
}
