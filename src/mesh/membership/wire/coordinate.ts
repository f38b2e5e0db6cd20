/**
 * A network coordinate on the wire: the vector as 8 little-endian 32-bit floats, then height,
 * adjustment and error as a float each. The precision is 0.1 µs at 1 s.
 */
import {
  isPlausible,
  COORDINATE_DIMENSIONS,
  type Coordinate,
} from '../../latency/core/coordinate.ts'
import type * as wire from './generated/membership.ts'

const vectorBytes = 4 * COORDINATE_DIMENSIONS
/**
 * The size of a coordinate in a packet: two tags with lengths, the vector, and three tagged floats.
 */
export const COORDINATE_FIELD_BYTES = 2 + 2 + vectorBytes + 3 * 5

export function coordinateToWire({
  vectorMs,
  heightMs,
  adjustmentMs,
  error,
}: Coordinate): wire.Coordinate {
  const vector = new Uint8Array(vectorBytes)
  const view = new DataView(vector.buffer)
  vectorMs.slice(0, COORDINATE_DIMENSIONS).forEach((componentMs, dimension) => {
    view.setFloat32(4 * dimension, componentMs, true)
  })
  return { vector, heightMs, adjustmentMs, error }
}

/**
 * Null for a wrong length, for numbers that are not finite, and for values that no network has
 * (latency/core/coordinate.ts).
 */
export function coordinateFromWire({
  vector,
  heightMs,
  adjustmentMs,
  error,
}: wire.Coordinate): Coordinate | null {
  if (vector.length !== vectorBytes) return null
  const view = new DataView(vector.buffer, vector.byteOffset, vectorBytes)
  const vectorMs = Array.from({ length: COORDINATE_DIMENSIONS }, (_, dimension) =>
    view.getFloat32(4 * dimension, true),
  )
  const coordinate = { vectorMs, heightMs, adjustmentMs, error }
  return isPlausible(coordinate) ? coordinate : null
}
