/**
 * The load of a member on the wire: a digest of a few bytes in each datagram, and a snapshot as a
 * gossipsub message of at most 40 KiB, with the member's latencies to its peers.
 *
 * To send one more field, add it to `LoadSnapshot` in membership.proto, run `npm run generate --
 * codecs`, and add it to `mesh/load/core/types.ts`, `LoadMonitor.snapshot()` and the functions
 * below.
 *
 * `LoadSnapshot.paths` has 36 bytes for each of at most 100 peers: its public key (32 bytes), the
 * round trip in hundredths of a millisecond (24 bits, big-endian) and the loss ratio in 255ths.
 *
 * A service time takes one byte: 0 when it is unknown, otherwise 1 to 127 on a logarithmic scale
 * from 0.1 ms to more than 10 minutes, in steps of 13 %.
 */
import { type PathLatency, VECTOR_PATHS_MAX } from '../../latency/core/two-hop.ts'
import type { LoadSnapshot, CopyReport, ReportedForecast } from '../core/types.ts'
import type { LoadDigest } from '../../membership/core/types.ts'
import * as wire from '../../membership/wire/generated/membership.ts'
import { copiesFromWire, copiesToWire } from './copy-tables.ts'
import { contain, count, type Decoded, isCount, refuse } from '../../membership/wire/decoding.ts'
import {
  peerIdOfPublicKey,
  publicKeyBytes,
  publicKeyOfPeerId,
} from '../../membership/wire/peer-id.ts'
import { databasesFault, recordBounds, toWire } from '../../membership/wire/record.ts'

/** Size of a load snapshot. */
export const loadSnapshotBytesMax = 40 << 10

const lagUnknown = -1
const pathBytes = publicKeyBytes + 4
/** Size of the latencies in a load snapshot. */
export const PATHS_BYTES_MAX = pathBytes * VECTOR_PATHS_MAX

/** A snapshot with the latencies that its author has measured. */
export interface LoadReport extends LoadSnapshot {
  readonly paths: readonly PathLatency[]
  /** Tables of its databases whose engine runs. */
  readonly copies?: readonly CopyReport[]
  /** Living members to which the author sends it directly; absent if the author does not say. */
  readonly recipients?: number
}

/** @throws RangeError when a figure is out of range, which only a bug can cause */
export function encodeLoadSnapshot(
  snapshot: LoadSnapshot,
  paths: readonly PathLatency[] = [],
  copies: readonly CopyReport[] = [],
  recipients = 0,
): Uint8Array {
  const rounded = {
    ...snapshot,
    atWallMs: Math.round(snapshot.atWallMs),
    memoryBytes: Math.round(snapshot.memoryBytes),
  }
  const fault = findFault(rounded)
  if (fault !== null) throw new RangeError(`a load snapshot that no member would accept: ${fault}`)
  const { peerId, readyDatabases, lagsMs, serviceTimesMs = {}, expected, ...figures } = rounded
  const namesWith = (values: object): readonly string[] =>
    Object.keys(values).length === 0 ? [] : readyDatabases
  const lags = namesWith(lagsMs).map((name) => lagsMs[name] ?? lagUnknown)
  const serviceCodes = Uint8Array.from(namesWith(serviceTimesMs), (name) =>
    serviceTimeCode(serviceTimesMs[name]),
  )
  const { firstDatabases } = recordBounds
  return wire.LoadSnapshot.encode({
    ...figures,
    publicKey: toWire(publicKeyOfPeerId(peerId)),
    readyDatabases: readyDatabases.slice(0, firstDatabases),
    lagsMs: lags.slice(0, firstDatabases),
    serviceCodes: serviceCodes.slice(0, firstDatabases),
    moreReadyDatabases: readyDatabases.slice(firstDatabases),
    moreLagsMs: lags.slice(firstDatabases),
    moreServiceCodes: serviceCodes.slice(firstDatabases),
    paths: encodePaths(paths),
    copies: copiesToWire(copies, readyDatabases),
    recipients,
    expectedLoad: forecastToWire(expected),
  })
}

export function decodeLoadSnapshot(bytes: Uint8Array): Decoded<LoadReport> {
  if (bytes.length > loadSnapshotBytesMax) return refuse('the snapshot is longer than 40 KiB')
  const moreMax = recordBounds.databasesMax - recordBounds.firstDatabases
  const limits = {
    readyDatabases: recordBounds.firstDatabases,
    lagsMs: recordBounds.firstDatabases,
    moreReadyDatabases: moreMax,
    moreLagsMs: moreMax,
    copies: recordBounds.databasesMax,
  }
  const message = contain(() => wire.LoadSnapshot.decode(bytes, { limits }))
  if (!message.ok) return message
  const {
    publicKey,
    paths: vector,
    readyDatabases,
    lagsMs,
    serviceCodes: codes,
    moreReadyDatabases,
    moreLagsMs,
    moreServiceCodes,
    copies: copyTables,
    recipients,
    expectedLoad,
    ...figures
  } = message.value
  const names = [...readyDatabases, ...moreReadyDatabases]
  const lags = [...lagsMs, ...moreLagsMs]
  const serviceCodes = [...codes, ...moreServiceCodes]
  const peerId = peerIdOfPublicKey(publicKey)
  if (peerId === null) return refuse('the public key is not 32 bytes')
  if (lags.length !== 0 && lags.length !== names.length)
    return refuse('the lags are not one for each database')
  if (!lags.every(Number.isFinite)) return refuse('a lag is no number')
  if (serviceCodes.length !== 0 && serviceCodes.length !== names.length)
    return refuse('the service times are not one for each database')
  const snapshot: LoadSnapshot = {
    peerId,
    ...figures,
    ...forecastFromWire(expectedLoad),
    readyDatabases: names,
    lagsMs: byName(names, (index) => ((lags[index] ?? lagUnknown) < 0 ? null : lags[index])),
    ...(serviceCodes.length === 0
      ? {}
      : { serviceTimesMs: byName(names, (index) => serviceTimeMs(serviceCodes[index] ?? 0)) }),
  }
  const fault = findFault(snapshot)
  if (fault !== null) return refuse(fault)
  const copies = copiesFromWire(copyTables, names)
  if (copies === null) return refuse('a copy is of no database of the snapshot')
  const paths = decodePaths(vector, peerId)
  if (!paths.ok) return paths
  const report = { ...snapshot, paths: paths.value, ...(recipients === 0 ? {} : { recipients }) }
  return { ok: true, value: copies.length === 0 ? report : { ...report, copies } }
}

function forecastToWire(expected: ReportedForecast | undefined): Uint8Array<ArrayBuffer> {
  if (expected === undefined) return new Uint8Array()
  const { cpuPercent, lowPercent, highPercent, overloaded } = expected
  return Uint8Array.of(cpuPercent, lowPercent, highPercent, Number(overloaded))
}

/** Skips an invalid forecast, because the rest of the snapshot is useful without it. */
function forecastFromWire(bytes: Uint8Array): Pick<LoadSnapshot, 'expected'> {
  const [cpuPercent = 0, lowPercent = 0, highPercent = 0, flags] = bytes
  if (flags === undefined || Math.max(cpuPercent, lowPercent, highPercent) > 100) return {}
  return { expected: { cpuPercent, lowPercent, highPercent, overloaded: (flags & 1) === 1 } }
}

function byName(
  names: readonly string[],
  valueAt: (index: number) => number | null | undefined,
): Record<string, number> {
  return Object.fromEntries(
    names.flatMap((name, index) => {
      const value = valueAt(index)
      return value === null || value === undefined ? [] : [[name, value]]
    }),
  )
}

function findFault(snapshot: LoadSnapshot): string | null {
  const { inFlight, processCpuPercent, eventLoopDelayMs, readyDatabases } = snapshot
  if (!isCount(snapshot.atWallMs)) return 'the time is out of range'
  if (!isCount(snapshot.sequence)) return 'the sequence is out of range'
  if (!isWithin(snapshot.cpuPercent, 100)) return 'the CPU percentage is out of range'
  if (!isWithin(snapshot.memoryPercent, 100)) return 'the memory percentage is out of range'
  if (!isCount(snapshot.memoryBytes)) return 'the memory in bytes is out of range'
  // Each core counts 100.
  if (!isWithin(processCpuPercent, 1e6)) return "the process's CPU percentage is out of range"
  if (!isWithin(eventLoopDelayMs, 1e9)) return 'the event-loop delay is out of range'
  if (!isCount(inFlight) || inFlight > 0xffff_ffff) return 'the queries in flight are out of range'
  return databasesFault(readyDatabases)
}

function isWithin(value: number, max: number): boolean {
  return value >= 0 && value <= max
}

/** Encodes the first `VECTOR_PATHS_MAX` paths. Round trips above 167 s are capped. */
export function encodePaths(paths: readonly PathLatency[]): Uint8Array<ArrayBuffer> {
  const sent = paths.slice(0, VECTOR_PATHS_MAX)
  const bytes = new Uint8Array(pathBytes * sent.length)
  const view = new DataView(bytes.buffer)
  sent.forEach(({ peerId, rttMs, lossRatio }, index) => {
    const figuresAt = pathBytes * index + publicKeyBytes
    bytes.set(publicKeyOfPeerId(peerId), pathBytes * index)
    view.setUint32(figuresAt, Math.min(0xff_ffff, Math.round(rttMs * 100)) << 8)
    view.setUint8(figuresAt + 3, Math.round(Math.min(1, lossRatio) * 255))
  })
  return bytes
}

/** Refuses partial paths, too many paths, a peer that occurs twice, and the author itself. */
export function decodePaths(bytes: Uint8Array, author: string): Decoded<readonly PathLatency[]> {
  if (bytes.length % pathBytes !== 0)
    return refuse('the latency vector does not consist of whole paths')
  if (bytes.length > PATHS_BYTES_MAX) return refuse(`more than ${VECTOR_PATHS_MAX} paths`)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const paths: PathLatency[] = []
  const seen = new Set([author])
  for (let at = 0; at < bytes.length; at += pathBytes) {
    const peerId = peerIdOfPublicKey(bytes.subarray(at, at + publicKeyBytes))
    if (peerId === null || seen.has(peerId))
      return refuse('the latency vector names a peer twice, or its author')
    seen.add(peerId)
    const figures = view.getUint32(at + publicKeyBytes)
    paths.push({ peerId, rttMs: (figures >>> 8) / 100, lossRatio: (figures & 0xff) / 255 })
  }
  return { ok: true, value: paths }
}

const leastServiceMs = 0.1
const stepsPerOctave = 5.6
const serviceCodeMax = 127

export function serviceTimeCode(serviceMs: number | null | undefined): number {
  if (serviceMs === null || serviceMs === undefined || !(serviceMs >= 0)) return 0
  const octaves = Math.log2(Math.max(1, serviceMs / leastServiceMs))
  return Math.min(serviceCodeMax, 1 + Math.round(stepsPerOctave * octaves))
}

/** Null for 0 and for invalid codes. */
export function serviceTimeMs(code: number): number | null {
  return Number.isInteger(code) && code >= 1 && code <= serviceCodeMax
    ? leastServiceMs * 2 ** ((code - 1) / stepsPerOctave)
    : null
}

/**
 * Percentages take two bytes instead of eight: tenths of a percent are finer than any threshold.
 */
export function loadDigestToWire(load: LoadDigest): wire.LoadDigest {
  const permille = (percent: number): number =>
    count(Math.round(Math.min(100, Math.max(0, percent)) * 10))
  return {
    cpuPermille: permille(load.cpuPercent),
    memoryPermille: permille(load.memoryPercent),
    inFlight: Math.min(count(load.inFlight), 0xffff_ffff),
    overloaded: load.overloaded,
    drill: load.drill,
    sequence: count(load.sequence),
    serviceCode: serviceTimeCode(load.serviceMs),
  }
}

export function loadDigestFromWire(digest: wire.LoadDigest): LoadDigest | null {
  const { cpuPermille, memoryPermille, serviceCode, ...load } = digest
  const serviceMs = serviceTimeMs(serviceCode)
  if (cpuPermille > 1000 || memoryPermille > 1000 || !isCount(load.sequence)) return null
  return {
    cpuPercent: cpuPermille / 10,
    memoryPercent: memoryPermille / 10,
    ...load,
    ...(serviceMs === null ? {} : { serviceMs }),
  }
}
