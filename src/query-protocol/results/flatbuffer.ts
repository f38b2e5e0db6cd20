/**
 * Reads the part of FlatBuffers that Arrow's metadata needs (https://flatbuffers.dev/internals). It
 * checks every offset and length, which the Arrow libraries do not: see docs/DECISIONS.md.
 */
import { MeshError } from '../../base/errors.ts'

export function garbled(what: string): MeshError {
  return new MeshError('ERR_PROTOCOL', `The result is garbled: ${what}.`)
}

/**
 * One table of a received buffer. For a position outside the buffer, DataView throws a RangeError,
 * which `readGuarded` turns into ERR_PROTOCOL.
 */
export class FlatTable {
  readonly #view: DataView
  readonly #position: number
  readonly #vtable: number
  readonly #vtableBytes: number

  private constructor(view: DataView, position: number) {
    this.#view = view
    this.#position = position
    this.#vtable = position - view.getInt32(position, true)
    this.#vtableBytes = view.getUint16(this.#vtable, true)
  }

  static root(view: DataView): FlatTable {
    return new FlatTable(view, view.getUint32(0, true))
  }

  #at(slot: number): number {
    const entry = 4 + slot * 2
    if (entry + 2 > this.#vtableBytes) return 0
    const relative = this.#view.getUint16(this.#vtable + entry, true)
    return relative === 0 ? 0 : this.#position + relative
  }

  int8(slot: number, absent: number): number {
    const at = this.#at(slot)
    return at === 0 ? absent : this.#view.getUint8(at)
  }

  int16(slot: number, absent: number): number {
    const at = this.#at(slot)
    return at === 0 ? absent : this.#view.getInt16(at, true)
  }

  int32(slot: number, absent: number): number {
    const at = this.#at(slot)
    return at === 0 ? absent : this.#view.getInt32(at, true)
  }

  /** Reads a 64-bit number from 0 to 2^53. */
  size(slot: number): number {
    const at = this.#at(slot)
    return at === 0 ? 0 : readSize(this.#view, at)
  }

  table(slot: number): FlatTable | null {
    const at = this.#at(slot)
    return at === 0 ? null : new FlatTable(this.#view, at + this.#view.getUint32(at, true))
  }

  string(slot: number): string | null {
    const at = this.#at(slot)
    if (at === 0) return null
    const start = at + this.#view.getUint32(at, true)
    const bytes = this.#view.getUint32(start, true)
    if (start + 4 + bytes > this.#view.byteLength) throw garbled('a name runs over its end')
    return new TextDecoder().decode(
      new Uint8Array(this.#view.buffer, this.#view.byteOffset + start + 4, bytes),
    )
  }

  /** Position and length of a vector with elements of `elementBytes`. */
  #vector(slot: number, elementBytes: number): { start: number; count: number } {
    const at = this.#at(slot)
    if (at === 0) return { start: 0, count: 0 }
    const start = at + this.#view.getUint32(at, true)
    const count = this.#view.getUint32(start, true)
    if (start + 4 + count * elementBytes > this.#view.byteLength)
      throw garbled('a list runs over its end')
    return { start: start + 4, count }
  }

  tables(slot: number): FlatTable[] {
    const { start, count } = this.#vector(slot, 4)
    const tables: FlatTable[] = []
    for (let i = 0; i < count; i++) {
      const at = start + i * 4
      tables.push(new FlatTable(this.#view, at + this.#view.getUint32(at, true)))
    }
    return tables
  }

  int32s(slot: number): number[] {
    const { start, count } = this.#vector(slot, 4)
    return Array.from({ length: count }, (_, i) => this.#view.getInt32(start + i * 4, true))
  }

  /** Reads a vector of structs of two sizes into a flat list. */
  sizePairs(slot: number): number[] {
    const { start, count } = this.#vector(slot, 16)
    return Array.from({ length: count * 2 }, (_, i) => readSize(this.#view, start + i * 8))
  }
}

function readSize(view: DataView, at: number): number {
  const high = view.getInt32(at + 4, true)
  if (high < 0 || high > 0x1f_ffff) throw garbled('a size is out of range')
  return high * 0x1_0000_0000 + view.getUint32(at, true)
}

/** Runs a reader, and turns its RangeError into ERR_PROTOCOL. */
export function readGuarded<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof RangeError)
      throw new MeshError('ERR_PROTOCOL', 'The result is garbled: it points outside itself.', {
        cause: error,
      })
    throw error
  }
}
