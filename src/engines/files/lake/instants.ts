/**
 * Converts between instants and times without a zone, at any depth and always in UTC. DuckDB's own
 * casts use the zone of the session, so that a view would give each caller other instants.
 */
import { DuckDBListType, DuckDBMapType, DuckDBStructType, type DuckDBType } from '@duckdb/node-api'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { ColumnShape } from '../json/json-types.ts'

/** Whether the times at a path are instants. A path without times has no entry. */
export type Zones = ReadonlyMap<string, boolean>

type Rewrite = (cell: string, path: string, type: string) => string

/** Null for a type that has no date. */
function isInstant(type: string): boolean | null {
  return /^(?:DATE|TIMESTAMP)/.test(type) ? /TZ|ZONE/.test(type) : null
}

/** @param isInt96 whether a scalar field of a column, counted depth first, is stored as INT96 */
export function zonesOf(
  shapes: readonly ColumnShape[],
  isInt96: (column: number, field: number) => boolean = () => false,
): Zones {
  const zones = new Map<string, boolean>()
  shapes.forEach(({ name, type }, column) => {
    let field = 0
    rewriteFields(type, sqlIdentifier(name), step(name), (cell, path, scalar) => {
      const hasZone = isInt96(column, field++) || isInstant(scalar)
      if (hasZone !== null) zones.set(path, hasZone)
      return cell
    })
  })
  return zones
}

/** Returns an SQL FROM item whose times have these zones: `source` itself if they have already. */
export function withZones(source: string, shapes: readonly ColumnShape[], zones: Zones): string {
  const convert: Rewrite = (cell, path, type) => {
    const hasZone = isInstant(type)
    if (hasZone === null || zones.get(path) !== !hasZone) return cell
    const isCoarse = /^(?:DATE|TIMESTAMP_M?S)$/.test(type)
    return `timezone('UTC', ${isCoarse ? `CAST(${cell} AS TIMESTAMP)` : cell})`
  }
  const changes = shapes.flatMap(({ name, type }) => {
    const cell = sqlIdentifier(name)
    const value = rewriteFields(type, cell, step(name), convert)
    return value === cell ? [] : `${value} AS ${cell}`
  })
  return changes.length === 0 ? source : `(SELECT * REPLACE (${changes.join(', ')}) FROM ${source})`
}

function step(name: string): string {
  return JSON.stringify(name.toLowerCase())
}

/** Rewrites the scalar fields of a value in SQL, depth first. Returns `cell` if none changes. */
function rewriteFields(type: DuckDBType, cell: string, path: string, rewrite: Rewrite): string {
  const each = (list: string, itemType: DuckDBType, part: string): string => {
    const item = `item${path.length}`
    const value = rewriteFields(itemType, item, path + part, rewrite)
    return value === item ? list : `list_transform(${list}, lambda ${item}: ${value})`
  }
  if (type instanceof DuckDBListType) return each(cell, type.valueType, '[]')
  if (type instanceof DuckDBMapType) {
    const [keys, values] = [`map_keys(${cell})`, `map_values(${cell})`]
    const lists = `${each(keys, type.keyType, '<>')}, ${each(values, type.valueType, '{}')}`
    return lists === `${keys}, ${values}` ? cell : `map(${lists})`
  }
  if (!(type instanceof DuckDBStructType)) return rewrite(cell, path, type.toString())
  const fields = type.entryNames.map((key, at) => {
    const stored = `struct_extract(${cell}, ${sqlString(key)})`
    const value = rewriteFields(
      type.entryTypes[at] as DuckDBType,
      stored,
      path + step(key),
      rewrite,
    )
    return { sql: `${sqlIdentifier(key)} := ${value}`, isChanged: value !== stored }
  })
  return fields.some(({ isChanged }) => isChanged)
    ? `CASE WHEN ${cell} IS NOT NULL THEN struct_pack(${fields.map(({ sql }) => sql).join(', ')}) END`
    : cell
}
