/** Parameters on the wire. Each JavaScript type has its own field, so values keep their type. */
import { MeshError } from '../../base/errors.ts'
import type { QueryValue } from '../core/query-value.ts'
import { decodeCompound, encodeCompound, isCompound, UnencodableValue } from './compound-values.ts'
import type { Value } from './generated/query.ts'

/** A 128-bit integer has at most this many decimal digits; any number with fewer fits. */
const integerDigitsMax = 39
const integerPattern = /^-?[0-9]{1,39}$/
const integerMin = -(1n << 127n)
const integerMax = (1n << 128n) - 1n

/**
 * A bigint must fit 128 bits (signed or unsigned), a Date must be valid.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function encodeValue(value: QueryValue, index: number): Value {
  if (value === null) return { isNull: true }
  if (typeof value === 'string') return { text: value }
  if (typeof value === 'number') return { number: value }
  if (typeof value === 'boolean') return { boolean: value }
  if (typeof value === 'bigint') {
    if (value < integerMin || value > integerMax)
      throw invalid(index, 'is an integer of more than 128 bits')
    return { integer: value.toString() }
  }
  if (value instanceof Uint8Array) return { blob: value as Uint8Array<ArrayBuffer> }
  if (value instanceof Date) {
    if (Number.isNaN(value.getTime())) throw invalid(index, 'is an invalid Date')
    return { dateMs: value.getTime() }
  }
  if (isCompound(value)) return { compound: compound(value, index) }
  throw invalid(index, `has type ${typeof value}, which no parameter can have`)
}

function compound(value: QueryValue, index: number): Uint8Array<ArrayBuffer> {
  try {
    return encodeCompound(value)
  } catch (error) {
    throw error instanceof UnencodableValue ? invalid(index, error.message) : error
  }
}

/**
 * Returns undefined for values that `encodeValue` never makes, since they could not be forwarded.
 */
export function decodeValue(value: Value): QueryValue | undefined {
  if (value.isNull === true) return null
  if (value.text !== undefined) return value.text
  if (value.number !== undefined) return value.number
  if (value.boolean !== undefined) return value.boolean
  if (value.integer !== undefined) return decodeInteger(value.integer)
  // Engines and programs expect a plain Uint8Array; over a socket it may be a Buffer.
  if (value.blob !== undefined)
    return new Uint8Array(value.blob.buffer, value.blob.byteOffset, value.blob.byteLength)
  if (value.dateMs !== undefined) {
    const date = new Date(value.dateMs)
    return Number.isNaN(date.getTime()) ? undefined : date
  }
  if (value.compound !== undefined) return decodeCompound(value.compound)
  return undefined
}

function decodeInteger(digits: string): bigint | undefined {
  if (!integerPattern.test(digits)) return undefined
  const integer = BigInt(digits)
  if (digits.length < integerDigitsMax) return integer
  return integer < integerMin || integer > integerMax ? undefined : integer
}

function invalid(index: number, what: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', `parameter ${index + 1} ${what}`, {
    nextStep:
      "Pass null, a boolean, number, bigint, string, Date, Uint8Array, an array or plain object of such, or typed('DATE', '2024-05-06').",
    details: { parameter: index + 1 },
  })
}
