/**
 * Writes the nested messages of frames that every query needs. The generated encoders are slower
 * (docs/DECISIONS.md).
 */
import type { Candidate, End, Route, Value } from './generated/query.ts'
import type { ProtobufWriter } from '../../base/protobuf/writer.ts'

export function writeValue(writer: ProtobufWriter, value: Value): void {
  const nested = writer.begin(4)
  if (value.isNull === true) writer.uint32(1, 1)
  else if (value.boolean !== undefined) writer.uint32(2, value.boolean ? 1 : 0)
  else if (value.number !== undefined) writer.double(3, value.number)
  else if (value.integer !== undefined) writer.string(4, value.integer)
  else if (value.text !== undefined) writer.string(5, value.text)
  else if (value.blob !== undefined) writer.bytes(6, value.blob)
  else if (value.dateMs !== undefined) writer.double(7, value.dateMs)
  else if (value.compound !== undefined) writer.bytes(8, value.compound)
  writer.end(nested)
}

export function writeEnd(writer: ProtobufWriter, end: End): void {
  writer.uint32(1, end.id)
  writer.double(2, end.rows)
  writer.double(3, end.engineMs)
  if (end.load !== undefined) {
    const { load } = end
    const nested = writer.begin(4)
    writer.double(1, load.cpuPercent)
    writer.double(2, load.memoryPercent)
    writer.uint32(3, load.inFlight)
    if (load.overloaded) writer.uint32(4, 1)
    if (load.drill) writer.uint32(5, 1)
    writer.double(6, load.sequence)
    if (load.serviceCode > 0) writer.uint32(7, load.serviceCode)
    writer.end(nested)
  }
  if (end.inFlight > 0) writer.uint32(5, end.inFlight)
  if (end.position !== undefined) writer.string(6, end.position)
}

/** Writes the route as a field of a Response. */
export function writeRoute(writer: ProtobufWriter, route: Route): void {
  const nested = writer.begin(4)
  if (route.decision > 0) writer.uint32(1, route.decision)
  writer.string(2, route.executedByPeerId)
  writer.string(3, route.executedByName)
  if (route.latencyMs !== undefined) writer.double(4, route.latencyMs)
  writer.string(5, route.reason)
  writer.string(6, route.strategy)
  for (const { peerId, name, code, message } of route.failedAttempts) {
    const attempt = writer.begin(7)
    writer.string(1, peerId)
    writer.string(2, name)
    writer.string(3, code)
    writer.string(4, message)
    writer.end(attempt)
  }
  for (const candidate of route.candidates) writeCandidate(writer, candidate)
  writer.double(9, route.decisionUs)
  if (route.price !== undefined) {
    const price = writer.begin(10)
    writer.double(1, route.price.expectedCost)
    writer.double(2, route.price.expectedSaving)
    writer.end(price)
  }
  if (route.transport !== undefined) writer.string(11, route.transport)
  writer.end(nested)
}

function writeCandidate(writer: ProtobufWriter, candidate: Candidate): void {
  const nested = writer.begin(8)
  writer.string(1, candidate.peerId)
  writer.string(2, candidate.name)
  if (candidate.latencyMs !== undefined) writer.double(3, candidate.latencyMs)
  if (candidate.cpuPercent !== undefined) writer.double(4, candidate.cpuPercent)
  if (candidate.memoryPercent !== undefined) writer.double(5, candidate.memoryPercent)
  if (candidate.inFlight > 0) writer.uint32(6, candidate.inFlight)
  if (candidate.score !== undefined) writer.double(7, candidate.score)
  if (candidate.verdict > 0) writer.uint32(8, candidate.verdict)
  if (candidate.expectedCost !== undefined) writer.double(9, candidate.expectedCost)
  if (candidate.pricePerGb !== undefined) writer.double(10, candidate.pricePerGb)
  if (candidate.pricePerSecond !== undefined) writer.double(11, candidate.pricePerSecond)
  writer.end(nested)
}
