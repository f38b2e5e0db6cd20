/**
 * Encodes and decodes the frames of the query protocol. Decoders never throw: they return null for
 * what the protocol does not allow.
 */
import type { LoadDigest } from '../../mesh/membership/core/types.ts'
import type { Priority } from '../../base/core/priority.ts'
import { MeshError, notStarted } from '../../base/errors.ts'
import { type EngineBatch, RESULT_FORMATS, type ResultFormat } from '../results/encoded-result.ts'
import type { QueryValue } from '../core/query-value.ts'
import { Frame, type End, type Load, type Request, type Value } from './generated/query.ts'
import { FRAME_BYTES_MAX } from '../../base/streams/framing.ts'
import { decodeHints, encodeHints } from '../../sql/hints.ts'
import { ProtobufWriter } from '../../base/protobuf/writer.ts'
import { decodeFrequentFrame, decodeLimits } from './decoders.ts'
import { writeEnd, writeRoute, writeValue } from './encoders.ts'
import { decodeValue, encodeValue } from './values.ts'
import { serviceTimeCode, serviceTimeMs } from '../../mesh/load/wire/load.ts'
import { encodeRoute } from './routes.ts'
import { readTraceparent } from './traceparent.ts'
import {
  LOGGED_SQL_CHARS_MAX,
  type QueryRequest,
  type QueryTrailer,
  type RouteReport,
  type TransactionStep,
} from './types.ts'
import type { QueryWarning } from '../core/warnings.ts'
import { encodeWarnings } from './warnings.ts'

export const QUERY_WIRE_VERSION = 1
export const SESSION_TOKEN_BYTES = 16
export const TRANSACTION_ID_BYTES = 16
/** A PostgreSQL position has at most 50 characters. */
export const POSITION_CHARACTERS_MAX = 128
/** Names of the time zone database, such as `America/Port-au-Prince` or `Etc/GMT+2`. */
const timeZoneForm = /^[\w+/-]{1,64}$/
/** A PeerId has 52 characters. */
const finalPeerIdCharactersMax = 128

/** Shared by the frames that carry queries and results: no encoder awaits while it writes. */
const writer = new ProtobufWriter()
const noValues: readonly Value[] = []
const { parameters: parametersMax, visited: visitedMax } = decodeLimits.limits.request
/** Field numbers of query.proto, held equal by test/unit/query-protocol/wire/messages.test.ts. */
const field = { request: 1, response: 2, batch: 3 } as const

/** The index is sent on the wire: append only. */
const accesses = ['read', 'write', 'unknown'] as const
const priorities: readonly Priority[] = ['critical', 'high', 'normal', 'low']
/** The index plus 1 is sent on the wire; 0 means no transaction. */
const steps: ReadonlyArray<Omit<TransactionStep, 'id'>> = [
  { step: 'begin' },
  { step: 'statement' },
  { step: 'commit' },
  { step: 'rollback' },
  { step: 'begin', scope: 'across' },
  { step: 'begin', scope: 'part' },
  { step: 'prepare' },
]

/** Requests with a longer timeout are refused. */
export const TIMEOUT_MS_MAX = 24 * 3_600_000

/** Timeout of a request that names none. */
const timeoutMsDefault = 30_000

export function encodeFrame(frame: Frame): Uint8Array {
  return Frame.encode(frame)
}

/** Null if the bytes are not a frame. */
export function decodeFrame(bytes: Uint8Array): Frame | null {
  const frequent = decodeFrequentFrame(bytes)
  if (frequent !== undefined) return frequent
  try {
    return Frame.decode(bytes, decodeLimits)
  } catch {
    return null
  }
}

/**
 * Encodes a Request frame. `frameBytesMax` is the receiver's limit.
 * @throws MeshError ERR_QUERY_TOO_LARGE when SQL and parameters exceed it
 * @throws MeshError ERR_OPTION_INVALID when a parameter has no form on the wire
 */
export function encodeRequest(
  id: number,
  request: QueryRequest,
  timeoutMs: number,
  inlineBytes: number,
  compressions = request.compressions ?? 0,
  frameBytesMax = FRAME_BYTES_MAX,
): Uint8Array {
  const { parameters, visited } = request
  // Above these limits the receiver would abort the stream, with all other queries on it.
  if (parameters.length > parametersMax)
    throw new MeshError(
      'ERR_QUERY_TOO_LARGE',
      `the statement has ${parameters.length} parameters; at most ${parametersMax} fit a request`,
    )
  if (visited.length > visitedMax)
    throw notStarted(
      'ERR_PROTOCOL',
      `the query has been through ${visited.length} nodes; at most ${visitedMax} fit a request`,
    )
  // Encode the values before the writer starts: one may be invalid, and a getter of the caller's
  // object may send another query.
  const values = parameters.length === 0 ? noValues : encodeValues(parameters)
  const hints = encodeHints(request.hints)
  writer.start()
  writer.uint32(1, id)
  writer.string(2, request.database)
  writer.string(3, request.sql)
  for (let i = 0; i < values.length; i++) writeValue(writer, values[i] as Value)
  const access = accesses.indexOf(request.access)
  if (access > 0) writer.uint32(5, access)
  const priority = priorities.indexOf(request.priority)
  if (priority > 0) writer.uint32(6, priority)
  writer.double(7, timeoutMs)
  for (const peerId of visited) writer.string(8, peerId)
  if (request.explain) writer.uint32(9, 1)
  if (inlineBytes > 0) writer.uint32(10, inlineBytes)
  if (request.lastResort) writer.uint32(11, 1)
  if (request.finalPeerId !== '') writer.string(12, request.finalPeerId)
  if (hints !== '') writer.string(13, hints)
  if (request.transaction !== undefined) {
    writer.bytes(14, Buffer.from(request.transaction.id, 'hex'))
    writer.uint32(15, numberOf(request.transaction))
  }
  if (compressions > 0) writer.uint32(16, compressions)
  if (request.traceparent !== undefined) writer.string(17, request.traceparent)
  if (request.formats !== undefined) writer.uint32(18, request.formats)
  if (request.after !== undefined) writer.string(19, request.after)
  if (request.timeZone !== undefined) writer.string(20, request.timeZone)
  if (request.dividesIntegers === true) writer.uint32(21, 1)
  if (request.isReadOnly === true) writer.uint32(22, 1)
  if (request.outwaitsPause === true) writer.uint32(23, 1)
  if (request.expectsPrimary === true) writer.uint32(24, 1)
  if (request.lockTimeoutMs !== undefined) writer.uint32(25, request.lockTimeoutMs)
  if (request.clientSql !== undefined && request.clientSql !== request.sql)
    writer.string(26, request.clientSql.slice(0, LOGGED_SQL_CHARS_MAX))
  if (request.isStep === true || request.isOfNode === true) writer.uint32(27, 1)
  const bytes = writer.finishAs(field.request)
  if (bytes.length > frameBytesMax) {
    throw new MeshError(
      'ERR_QUERY_TOO_LARGE',
      `the statement with its parameters takes ${bytes.length} bytes; the other side takes at most ${frameBytesMax}`,
    )
  }
  return bytes
}

function numberOf({ step, scope }: TransactionStep): number {
  return (
    1 + steps.findIndex((one) => one.step === step && (step !== 'begin' || one.scope === scope))
  )
}

export function decodeRequest(wire: Request): QueryRequest | null {
  const access = accesses[wire.access]
  const priority = priorities[wire.priority]
  if (access === undefined || priority === undefined || faultOf(wire) !== null) return null
  // Avoid the index -1: V8 would look for a property of that name, which is slow.
  const step = wire.transactionStep === 0 ? undefined : steps[wire.transactionStep - 1]
  const parameters = wire.parameters.map(decodeValue)
  if (!parameters.every(isKnown)) return null
  const hints = readHints(wire.hints)
  if (hints instanceof MeshError) return null
  const isForwarded = wire.visited.length > 0
  return {
    database: wire.database,
    sql: wire.sql,
    parameters,
    access,
    priority,
    timeoutMs: wire.timeoutMs === 0 ? timeoutMsDefault : wire.timeoutMs,
    visited: wire.visited,
    explain: wire.explain,
    lastResort: wire.lastResort,
    finalPeerId: wire.finalPeerId,
    hints,
    compressions: wire.compressions,
    formats: wire.formats,
    // An invalid traceparent is dropped: it is no reason to refuse the query.
    traceparent:
      wire.traceparent === undefined || readTraceparent(wire.traceparent) === null
        ? undefined
        : wire.traceparent,
    after: wire.after,
    timeZone: wire.timeZone,
    dividesIntegers: wire.dividesIntegers,
    isReadOnly: wire.isReadOnly,
    outwaitsPause: wire.outwaitsPause,
    expectsPrimary: wire.expectsPrimary,
    lockTimeoutMs: wire.lockTimeoutMs === 0 ? undefined : wire.lockTimeoutMs,
    // A client must not choose how the log shows its statement.
    clientSql: isForwarded ? wire.clientSql : undefined,
    isStep: isForwarded ? wire.isStep : undefined,
    transaction:
      step === undefined
        ? undefined
        : { id: Buffer.from(wire.transaction).toString('hex'), ...step },
  }
}

/** Describes the first invalid field, apart from parameters and hints; null without one. */
function faultOf(wire: Request): string | null {
  if (wire.access >= accesses.length) return `has the unknown access ${wire.access}`
  if (wire.priority >= priorities.length) return `has the unknown priority ${wire.priority}`
  if (!(wire.timeoutMs >= 0 && wire.timeoutMs <= TIMEOUT_MS_MAX))
    return `has timeoutMs ${wire.timeoutMs}, which is not from 0 to ${TIMEOUT_MS_MAX}`
  // Only clients may leave the database out.
  if (wire.database === '' && wire.visited.length > 0) return 'is forwarded and lacks database'
  if (wire.finalPeerId.length > finalPeerIdCharactersMax)
    return `has a finalPeerId of more than ${finalPeerIdCharactersMax} characters`
  if ((wire.after?.length ?? 0) > POSITION_CHARACTERS_MAX)
    return `has more than ${POSITION_CHARACTERS_MAX} characters in after`
  if (wire.timeZone !== undefined && !timeZoneForm.test(wire.timeZone))
    return 'has a timeZone that is no name of a time zone'
  if (wire.transactionStep > steps.length)
    return `has the unknown transactionStep ${wire.transactionStep}`
  if (wire.transactionStep === 0)
    return wire.transaction.length === 0 ? null : 'has a transaction and lacks transactionStep'
  return wire.transaction.length === TRANSACTION_ID_BYTES
    ? null
    : `has a transactionStep and lacks a transaction of ${TRANSACTION_ID_BYTES} bytes`
}

function isKnown(value: QueryValue | undefined): value is QueryValue {
  return value !== undefined
}

function readHints(text: string): QueryRequest['hints'] | MeshError {
  try {
    return decodeHints(text)
  } catch (error) {
    if (error instanceof MeshError) return error
    throw error
  }
}

/**
 * Explains why `decodeRequest` returned null. Only this request fails: a newer version may send
 * values that this one does not know, and its other queries must go on.
 */
export function refusalOfRequest(wire: Request): MeshError {
  const fault = faultOf(wire)
  if (fault !== null)
    return new MeshError('ERR_PROTOCOL', `the request ${fault}`, {
      nextStep:
        'Correct the client by the section Queries of docs/PROTOCOL.md, or update the node.',
    })
  const hints = readHints(wire.hints)
  if (hints instanceof MeshError) return hints
  const index = wire.parameters.findIndex((value) => decodeValue(value) === undefined)
  return new MeshError(
    'ERR_PROTOCOL',
    `parameter ${index + 1} has a type that this node does not know, or is out of range`,
    {
      nextStep: 'Update the node, or write the value as text and cast it in the statement.',
      details: { parameter: index + 1 },
    },
  )
}

interface ResponseHead {
  readonly format: ResultFormat
  readonly header: Uint8Array
  readonly route: RouteReport | null
  /** Number of the codec of compressed batches. Absent or 0: none is compressed. */
  readonly compression?: number
  readonly warnings?: readonly QueryWarning[] | undefined
}

/** The head of a result with its first batches. With `end`, the frame is the whole result. */
export function encodeResponse(
  id: number,
  response: ResponseHead,
  parts: readonly EngineBatch[],
  end: End | null,
): Uint8Array {
  writer.start()
  writer.uint32(1, id)
  const format = RESULT_FORMATS.indexOf(response.format)
  if (format > 0) writer.uint32(2, format)
  if (response.header.length > 0) writer.bytes(3, response.header)
  if (response.route !== null) writeRoute(writer, encodeRoute(response.route))
  for (const { rows, bytes, rawBytes } of parts) {
    const part = writer.begin(5)
    if (rows > 0) writer.uint32(1, rows)
    if (bytes.length > 0) writer.bytes(2, bytes)
    if (rawBytes !== undefined) writer.uint32(3, rawBytes)
    writer.end(part)
  }
  if (end !== null) {
    const nested = writer.begin(6)
    writeEnd(writer, end)
    writer.end(nested)
  }
  if (response.compression !== undefined && response.compression > 0)
    writer.uint32(7, response.compression)
  if (response.warnings !== undefined) writer.bytes(8, encodeWarnings(response.warnings))
  return writer.finishAs(field.response)
}

function encodeValues(parameters: readonly QueryValue[]): readonly Value[] {
  const values: Value[] = []
  // Loop by index, so that a hole in the array is refused as undefined instead of skipped.
  for (let i = 0; i < parameters.length; i++)
    values.push(encodeValue(parameters[i] as QueryValue, i))
  return values
}

export function encodeBatch(
  id: number,
  rows: number,
  data: Uint8Array,
  more: boolean,
  rawBytes?: number,
): Uint8Array {
  writer.start()
  writer.uint32(1, id)
  if (rows > 0) writer.uint32(2, rows)
  if (data.length > 0) writer.bytes(3, data)
  if (more) writer.uint32(4, 1)
  if (rawBytes !== undefined) writer.uint32(5, rawBytes)
  return writer.finishAs(field.batch)
}

/** A batch frame up to its data. The data follows separately, so that it need not be copied. */
export function encodeBatchHead(
  id: number,
  rows: number,
  dataBytes: number,
  more: boolean,
  rawBytes?: number,
): Uint8Array {
  writer.reset()
  writer.uint32(1, id)
  if (rows > 0) writer.uint32(2, rows)
  if (more) writer.uint32(4, 1)
  if (rawBytes !== undefined) writer.uint32(5, rawBytes)
  writer.announce(3, dataBytes)
  const batch = writer.finish()
  writer.announce(field.batch, batch.length + dataBytes)
  return Buffer.concat([writer.finish(), batch])
}

export function decodeFormat(format: number): ResultFormat | null {
  return RESULT_FORMATS[format] ?? null
}

export function encodeEnd(id: number, trailer: QueryTrailer, inFlight: number): End {
  const end: End = { id, rows: trailer.rows, engineMs: trailer.engineMs, inFlight }
  if (trailer.load !== null) end.load = encodeLoad(trailer.load)
  if (trailer.position !== undefined) end.position = trailer.position
  return end
}

export function decodeTrailer(end: End): QueryTrailer {
  const { rows, engineMs, position } = end
  const load = end.load === undefined ? null : decodeLoad(end.load)
  return position === undefined ? { rows, engineMs, load } : { rows, engineMs, load, position }
}

function encodeLoad({
  cpuPercent,
  memoryPercent,
  inFlight,
  overloaded,
  drill,
  sequence,
  serviceMs,
}: LoadDigest): Load {
  return {
    cpuPercent,
    memoryPercent,
    inFlight,
    overloaded,
    drill,
    sequence,
    serviceCode: serviceTimeCode(serviceMs),
  }
}

function decodeLoad({
  cpuPercent,
  memoryPercent,
  inFlight,
  overloaded,
  drill,
  sequence,
  serviceCode,
}: Load): LoadDigest {
  const serviceMs = serviceTimeMs(serviceCode)
  // Avoid a spread: it makes V8 call its runtime, which took 2 % of a client's time for small
  // queries.
  if (serviceMs === null)
    return { cpuPercent, memoryPercent, inFlight, overloaded, drill, sequence }
  return { cpuPercent, memoryPercent, inFlight, overloaded, drill, sequence, serviceMs }
}
