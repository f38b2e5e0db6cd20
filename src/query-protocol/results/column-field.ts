/**
 * The layout of result columns, for both formats. Types without an Arrow layout are sent as text;
 * `sqlType` names the original type.
 */

/** Time units, in the order of Arrow's codes. */
export const TIME_UNITS = ['second', 'millisecond', 'microsecond', 'nanosecond'] as const
export type TimeUnit = (typeof TIME_UNITS)[number]

export type Layout =
  | { readonly kind: 'null' }
  | { readonly kind: 'bool' }
  | { readonly kind: 'int'; readonly bits: 8 | 16 | 32 | 64; readonly signed: boolean }
  | { readonly kind: 'float'; readonly bits: 32 | 64 }
  /** 128-bit two's complement, scaled. */
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'utf8' }
  | { readonly kind: 'binary' }
  /** 32-bit days since 1970-01-01. */
  | { readonly kind: 'date' }
  /** 64-bit count since midnight. */
  | { readonly kind: 'time'; readonly unit: 'microsecond' | 'nanosecond' }
  /** 64-bit count since 1970-01-01T00:00:00. */
  | { readonly kind: 'timestamp'; readonly unit: TimeUnit; readonly zoned: boolean }
  | { readonly kind: 'list' }
  | { readonly kind: 'fixed-list'; readonly size: number }
  | { readonly kind: 'struct' }
  /** One child: a struct of key and value. */
  | { readonly kind: 'map' }
  /**
   * Sparse union: a type index per row, and children of full length. It is never null itself; its
   * active child may be.
   */
  | { readonly kind: 'union' }

export interface ColumnField {
  readonly name: string
  /** The engine's name of the type. */
  readonly sqlType: string
  readonly layout: Layout
  readonly children: readonly ColumnField[]
}

/** The rows of one column. Arrays may be longer than `length` needs. */
export interface ColumnData {
  readonly length: number
  readonly nullCount: number
  /** One bit per row, least significant first, set for a value; null when every row has a value. */
  readonly validity: Uint8Array | null
  /** `length + 1` offsets into `data` (utf8, binary) or the child (list, map). */
  readonly offsets: Int32Array | null
  /** Fixed-width values, packed bits of a bool, text and blob bytes, or a union's type indexes. */
  readonly data: Uint8Array | null
  readonly children: readonly ColumnData[]
}

/** Width of one value in `data`; 0 when it varies. */
export function fixedWidthBytes(layout: Layout): number {
  switch (layout.kind) {
    case 'int':
    case 'float':
      return layout.bits / 8
    case 'decimal':
      return 16
    case 'date':
      return 4
    case 'time':
    case 'timestamp':
      return 8
    case 'union':
      return 1
    default:
      return 0
  }
}

export function hasOffsets(layout: Layout): boolean {
  return ['utf8', 'binary', 'list', 'map'].includes(layout.kind)
}

/** Rows of a child column. */
export function childLength(layout: Layout, length: number, offsets: Int32Array | null): number {
  if (layout.kind === 'fixed-list') return length * layout.size
  if (layout.kind === 'list' || layout.kind === 'map') return offsets?.[length] ?? 0
  return length
}

/** Required number of children; null for any number. */
export function childCount(layout: Layout): number | null {
  if (layout.kind === 'struct' || layout.kind === 'union') return null
  return layout.kind === 'list' || layout.kind === 'fixed-list' || layout.kind === 'map' ? 1 : 0
}

/** Maximum columns of a result, nested ones included. */
export const FIELDS_MAX = 65_536
/** Maximum nesting of columns. */
export const FIELD_DEPTH_MAX = 64
/** Maximum rows of a batch, and items of its nested columns, whose offsets are 32-bit. */
export const ITEMS_MAX = 0x7fff_fff0
/** Maximum rows of a column whose rows take no bytes, so that a few bytes cannot claim billions. */
export const EMPTY_ITEMS_MAX = 1 << 24

/** Whether a column may have this many rows, which depends on whether its rows take bytes. */
export function isPlausibleLength(field: ColumnField, length: number): boolean {
  const takesBytes =
    field.layout.kind !== 'null' && (field.layout.kind !== 'struct' || field.children.length > 0)
  return length <= (takesBytes ? ITEMS_MAX : EMPTY_ITEMS_MAX)
}

/** Builds a text or blob column from the bytes of its values. */
export function variableWidthColumn(
  base: Omit<ColumnData, 'data'>,
  parts: ReadonlyArray<Uint8Array | null>,
): ColumnData {
  const offsets = new Int32Array(parts.length + 1)
  parts.forEach((part, row) => {
    offsets[row + 1] = (offsets[row] as number) + (part?.length ?? 0)
  })
  const data = new Uint8Array(offsets[parts.length] as number)
  parts.forEach((part, row) => {
    if (part !== null) data.set(part, offsets[row])
  })
  return { ...base, offsets, data }
}
