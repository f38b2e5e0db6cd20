/** How files are cut into blocks. */
import type { Description } from './state.ts'

/** DuckDB's largest block. Its smaller ones divide this evenly. */
export const BLOCK_BYTES = 256 * 1024
/** A DuckDB file has three headers of 4 KiB before its blocks. They are its block 0 here. */
export const DUCKDB_HEAD_BYTES = 3 * 4096

export type Layout = Pick<Description, 'kind' | 'root'>

export interface ByteRange {
  readonly offset: number
  readonly length: number
}

/** The number of bytes by which the first block of a file is shorter than the others. */
function shiftOf({ kind, root }: Layout, file: string): number {
  return kind === 'duckdb' && file === root ? BLOCK_BYTES - DUCKDB_HEAD_BYTES : 0
}

export function blockAt(layout: Layout, file: string, offset: number): number {
  return Math.floor((offset + shiftOf(layout, file)) / BLOCK_BYTES)
}

export function blockCount(layout: Layout, file: string, size: number): number {
  return size === 0 ? 0 : blockAt(layout, file, size - 1) + 1
}

export function blockRange(layout: Layout, file: string, size: number, index: number): ByteRange {
  const start = index * BLOCK_BYTES - shiftOf(layout, file)
  const offset = Math.max(0, start)
  return { offset, length: Math.max(0, Math.min(size, start + BLOCK_BYTES) - offset) }
}
