/**
 * Builds columns straight from DuckDB's vectors: fixed-width values are copied as bytes, strings
 * into one buffer with offsets. Only the rare types that travel as text become JavaScript values.
 *
 * A vector's memory belongs to the engine and is valid only while its chunk is held, so every
 * builder copies.
 */
import { DuckDBDecimalType, DuckDBEnumType, DuckDBTypeId } from '@duckdb/node-api'
import { fixedWidthBytes } from '../../../query-protocol/results/column-field.ts'
import type { ColumnBuilder } from './buffer-builder.ts'
import { BoolBuilder, DecimalBuilder, FixedBuilder, NullBuilder } from './fixed-builders.ts'
import { ArrayBuilder, ListBuilder, StructBuilder, UnionBuilder } from './nested-builders.ts'
import type { EngineField } from './result-fields.ts'
import { StringBuilder } from './string-builder.ts'
import { EnumBuilder, TextBuilder, variantText } from './text-builders.ts'

export function createColumnBuilder(field: EngineField): ColumnBuilder {
  const { layout, type } = field
  switch (layout.kind) {
    case 'null':
      return new NullBuilder()
    case 'bool':
      return new BoolBuilder()
    case 'decimal':
      return new DecimalBuilder(decimalWidthBytes(type))
    case 'int':
    case 'float':
    case 'date':
    case 'time':
    case 'timestamp':
      return new FixedBuilder(fixedWidthBytes(layout))
    case 'binary':
      return new StringBuilder()
    case 'utf8':
      if (type.typeId === DuckDBTypeId.VARCHAR) return new StringBuilder()
      if (type instanceof DuckDBEnumType) return new EnumBuilder(type)
      return new TextBuilder(type.typeId === DuckDBTypeId.VARIANT ? variantText : String)
    case 'list':
    case 'map':
      return new ListBuilder(createColumnBuilder(field.children[0] as EngineField))
    case 'fixed-list':
      return new ArrayBuilder(createColumnBuilder(field.children[0] as EngineField), layout.size)
    case 'struct':
      return new StructBuilder(field.children.map(createColumnBuilder))
    case 'union':
      return new UnionBuilder(field.children.map(createColumnBuilder))
  }
}

function decimalWidthBytes(type: EngineField['type']): 2 | 4 | 8 | 16 {
  const width = type instanceof DuckDBDecimalType ? type.width : 38
  return width <= 4 ? 2 : width <= 9 ? 4 : width <= 18 ? 8 : 16
}
