/**
 * One message of every kind that nodes exchange, each with its bytes and what they mean.
 * `scripts/generate/record-messages.ts` writes both down at a release;
 * test/unit/wire/recorded-messages.test.ts holds later versions to them.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { Packet, Update } from '../../src/mesh/membership/core/types.ts'
import { MeshError } from '../../src/base/errors.ts'
import {
  decodeAnnouncement,
  decodePacket,
  encodeAnnouncement,
  encodePacket,
  padPacket,
} from '../../src/mesh/membership/wire/codec.ts'
import { decodeLoadSnapshot, encodeLoadSnapshot } from '../../src/mesh/load/wire/load.ts'
import { createRecordVerifier } from '../../src/mesh/membership/wire/signatures.ts'
import {
  decodeFrame,
  decodeRequest,
  decodeTrailer,
  encodeBatch,
  encodeEnd,
  encodeFrame,
  encodeRequest,
  encodeResponse,
} from '../../src/query-protocol/wire/messages.ts'
import { type QueryRequest } from '../../src/query-protocol/wire/types.ts'
import { decodeFailure, encodeFailure } from '../../src/query-protocol/wire/failures.ts'
import {
  decodeReachability,
  encodeReachability,
} from '../../src/mesh/membership/reachability/wire/reachability.ts'
import {
  decodeSyncAnswer,
  decodeSyncRequest,
  encodeSyncAnswer,
  encodeSyncRequest,
} from '../../src/mesh/membership/wire/sync.ts'
import { readClaim, runOf, signClaim } from '../../src/mesh/transport/identity/claim.ts'
import { MovableStream } from '../../src/base/streams/multiplexer/movable-stream.ts'
import { NO_POSITION, OVERDUE, UNSENT } from '../../src/databases/writer/wire/position.ts'
import { lockTimeoutError } from '../../src/engines/engine-errors.ts'
import {
  COLUMNS_OF_DATA,
  definitionDigest,
  namesDigest,
  recordDigest,
} from '../../src/query-protocol/description.ts'
import { isHandedBack, pausedError } from '../../src/query-protocol/paused.ts'
import {
  type AssumedColumns,
  columnsMark,
  readColumnMarks,
  SCHEMA_VERSION_QUERY,
} from '../../src/sql/column-marks.ts'
import { STILL_ACTIVE } from '../../src/sql/isolation-marks.ts'
import { NAMES_QUERY } from '../../src/sql/stored-names.ts'
import { TABLE_DEFINITION_QUERY, VIEW_DEFINITION_QUERY } from '../../src/sql/table-record.ts'
import { viewDigest } from '../../src/sql/view-notes.ts'
import type { ByteStream } from '../../src/base/streams/streams.ts'
import { createTestRecord, createTestSigner } from './member-records.ts'

export interface WireSample {
  readonly name: string
  encode(): Uint8Array
  /** Returns the meaning or a promise of it; null if the message is refused. */
  decode(bytes: Uint8Array): unknown
}

const verifier = createRecordVerifier()

export async function wireSamples(): Promise<WireSample[]> {
  const [one, two] = await Promise.all([createTestSigner(1), createTestSigner(2)])
  const signed = one.signRecord(createTestRecord(one.peerId))
  const gone = two.signRecord(createTestRecord(two.peerId, { name: 'db2', incarnation: 8 }))
  const updates: readonly Update[] = [
    { kind: 'record', signed },
    { kind: 'suspect', peerId: two.peerId, incarnation: 7, from: one.peerId, evidence: 'probe' },
    {
      kind: 'failed',
      peerId: two.peerId,
      incarnation: 7,
      from: one.peerId,
      evidence: 'closed',
      suspectedBy: one.peerId,
      confirmedBy: [one.peerId],
      probeMs: 104,
      suspicionMs: 12,
    },
    { kind: 'left', leave: two.signLeave(8) },
    { kind: 'removed', peerId: two.peerId, incarnation: 8, from: one.peerId },
  ]
  const load = {
    cpuPercent: 41.5,
    memoryPercent: 63.2,
    inFlight: 7,
    overloaded: true,
    drill: false,
    sequence: 99,
  }
  const packet: Packet = {
    probe: { kind: 'ping-request', sequence: 17, target: two.peerId },
    updates,
    load,
    reports: [{ peerId: two.peerId, incarnation: 7, verdict: 'dead', evidence: 'refused' }],
    coordinate: {
      vectorMs: [1, -2, 3, 0, 0.5, 0, 0, 8],
      heightMs: 0.25,
      adjustmentMs: -0.5,
      error: 0.75,
    },
  }
  const ping: Packet = {
    probe: { kind: 'ping', sequence: 17 },
    updates: [],
    load: null,
    reports: [],
    coordinate: null,
  }
  const request: QueryRequest = {
    database: 'users_prod',
    sql: 'SELECT * FROM users WHERE id = ?',
    parameters: [
      null,
      true,
      1.5,
      12_345_678_901_234_567_890n,
      'text',
      new Uint8Array([1, 2, 3]),
      new Date(1_800_000_000_000),
    ],
    access: 'write',
    priority: 'high',
    timeoutMs: 30_000,
    visited: [one.peerId],
    explain: true,
    lastResort: true,
    finalPeerId: two.peerId,
    hints: { zone: 'eu', session: 's1' },
    compressions: 3,
    transaction: { id: '0123456789abcdef'.repeat(2), step: 'statement' },
  }
  const trailer = { rows: 3, engineMs: 12.5, load }
  const response = {
    format: 'arrow',
    header: new Uint8Array([9, 8, 7]),
    route: {
      decision: 'forward',
      executedBy: { peerId: two.peerId, name: 'db2' },
      latencyMs: 1.25,
      reason: 'Local CPU 95% exceeds threshold 80%',
      strategy: 'nearest',
      failedAttempts: [
        { peerId: one.peerId, name: 'db1', code: 'ERR_OVERLOADED', message: 'busy' },
      ],
      decisionUs: 42,
      candidates: [
        {
          peerId: two.peerId,
          name: 'db2',
          latencyMs: 1.25,
          cpuPercent: 10,
          memoryPercent: null,
          inFlight: 2,
          score: 0.5,
          verdict: 'chosen',
        },
      ],
    },
  } as const
  const snapshot = {
    peerId: one.peerId,
    atWallMs: 1_800_000_000_000,
    sequence: 12,
    cpuPercent: 41.5,
    memoryPercent: 63.2,
    memoryBytes: 1_000_000_000,
    processCpuPercent: 3.5,
    eventLoopDelayMs: 0.5,
    inFlight: 7,
    overloaded: false,
    drill: false,
    readyDatabases: ['orders', 'users_prod'],
    lagsMs: { users_prod: 1_500 },
  }
  const frame = (bytes: Uint8Array) => decodeFrame(bytes)
  const decodeRequestFrame = (bytes: Uint8Array): unknown => {
    const wire = frame(bytes)?.request
    return wire === undefined ? null : decodeRequest(wire)
  }
  return [
    {
      name: 'datagram packet',
      encode: () => encodePacket(packet),
      decode: (bytes) => decodePacket(bytes, verifier),
    },
    {
      name: 'announcement',
      encode: () => encodeAnnouncement({ updates, atWallMs: 1_800_000_000_000 }),
      decode: (bytes) => decodeAnnouncement(bytes, verifier),
    },
    {
      name: 'load snapshot',
      encode: () =>
        encodeLoadSnapshot(snapshot, [{ peerId: two.peerId, rttMs: 2.5, lossRatio: 0 }]),
      decode: (bytes) => decodeLoadSnapshot(bytes),
    },
    {
      name: 'sync request',
      encode: () =>
        encodeSyncRequest({
          kind: 'compare',
          salt: 5,
          digest: { count: 3, first: 11, second: 12 },
        }),
      decode: (bytes) => decodeSyncRequest(bytes, verifier),
    },
    {
      name: 'sync of entries',
      encode: () =>
        encodeSyncRequest({
          kind: 'push',
          entries: [
            { signed, state: 'alive', leave: null },
            { signed: gone, state: 'left', leave: two.signLeave(8), ageMs: 5_000 },
          ],
        }),
      decode: (bytes) => decodeSyncRequest(bytes, verifier),
    },
    {
      name: 'sync answer',
      encode: () => encodeSyncAnswer({ kind: 'buckets', prints: new Uint16Array([1, 65_535]) }),
      decode: (bytes) => decodeSyncAnswer(bytes, verifier),
    },
    {
      name: 'reachability',
      encode: () =>
        encodeReachability([
          { peerId: two.peerId, finding: 'stream-only', forMs: 1_200, lostInARow: 4 },
        ]),
      decode: (bytes) => decodeReachability(bytes),
    },
    {
      name: 'query request',
      encode: () => encodeRequest(7, request, 29_000, 65_536),
      decode: decodeRequestFrame,
    },
    {
      name: 'query request with a trace',
      encode: () =>
        encodeRequest(
          8,
          { ...request, traceparent: `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01` } as QueryRequest,
          29_000,
          65_536,
        ),
      decode: decodeRequestFrame,
    },
    {
      name: 'query response',
      encode: () =>
        encodeResponse(
          7,
          response as never,
          [{ bytes: new Uint8Array([1, 1]), rows: 3 }],
          encodeEnd(7, trailer, 5),
        ),
      decode: frame,
    },
    {
      name: 'query batch',
      encode: () => encodeBatch(7, 3, new Uint8Array([5, 6]), true),
      decode: frame,
    },
    {
      name: 'query end',
      encode: () => encodeFrame({ end: encodeEnd(7, trailer, 5) }),
      decode: (bytes) => {
        const end = frame(bytes)?.end
        return end === undefined ? null : decodeTrailer(end)
      },
    },
    {
      name: 'query failure',
      encode: () =>
        encodeFailure(
          7,
          new MeshError('ERR_OVERLOADED', 'too much', { details: { started: 'no' } }),
          false,
        ),
      decode: (bytes) => {
        const failure = frame(bytes)?.failure
        return failure === undefined
          ? null
          : { ...decodeFailure(failure), message: decodeFailure(failure).message }
      },
    },
    {
      name: 'datagram packet with a broken connection',
      encode: () => encodePacket({ ...ping, broken: [two.peerId] }),
      decode: (bytes) => decodePacket(bytes, verifier),
    },
    {
      name: 'datagram packet with a probation',
      encode: () => encodePacket({ ...ping, probation: { leftMs: 30_000, evidence: 'silent' } }),
      decode: (bytes) => decodePacket(bytes, verifier),
    },
    {
      name: 'padded ping',
      encode: () => padPacket(encodePacket(ping), 200),
      decode: (bytes) => decodePacket(bytes, verifier),
    },
    ...[
      { outwaitsPause: true },
      { expectsPrimary: true },
      { lockTimeoutMs: 250 },
      { clientSql: 'TABLE t' },
      { isStep: true },
    ].map((field) => ({
      name: `query request with ${Object.keys(field).join()}`,
      encode: () => encodeRequest(9, { ...request, parameters: [], ...field }, 29_000, 65_536),
      decode: decodeRequestFrame,
    })),
    { name: 'query writing', encode: () => encodeFrame({ writing: 7 }), decode: frame },
    {
      name: 'query attach',
      encode: () =>
        encodeFrame({
          attach: { wireVersion: 1, token: new Uint8Array(16).fill(5), id: 7, credit: 65_536 },
        }),
      decode: frame,
    },
    { name: 'query cancel', encode: () => encodeFrame({ cancel: { id: 7 } }), decode: frame },
    {
      name: 'query failure during a pause',
      encode: () => {
        const { code, details } = pausedError('orders')
        return encodeFailure(
          7,
          new MeshError(code, 'paused', { nextStep: 'Wait.', details }),
          false,
        )
      },
      decode: (bytes) => {
        const failure = frame(bytes)?.failure
        return failure === undefined
          ? null
          : {
              isHandedBack: isHandedBack(decodeFailure(failure), {
                ...request,
                outwaitsPause: true,
              }),
            }
      },
    },
    await claimSample(),
    movableStreamSample(),
    ...textSamples(),
  ]
}

/** Ed25519 gives the same signature each time. */
async function claimSample(): Promise<WireSample> {
  const key = await generateKeyPairFromSeed('Ed25519', new Uint8Array(32).fill(1))
  const claim = await signClaim(key, {
    run: runOf(1_800_000_000_000, Buffer.alloc(10, 1)),
    against: runOf(1_800_000_060_000, Buffer.alloc(10, 2)),
    connectedMs: 60_000,
    address: '10.0.0.1:7400',
  })
  return { name: 'identity claim', encode: () => claim, decode: (bytes) => readClaim(key, bytes) }
}

/** The name of a movable stream, and its first bytes. */
function movableStreamSample(): WireSample {
  const stub = (methods: Partial<ByteStream>): ByteStream =>
    ({ onEnd: () => undefined, onClose: () => undefined, ...methods }) as ByteStream
  return {
    name: 'start of a movable stream',
    encode: () => {
      const sent: Uint8Array[] = []
      MovableStream.open(stub({ send: (bytes) => sent.push(bytes) > 0 })).send(
        Uint8Array.of(1, 2, 3),
      )
      // The name is random.
      sent[0]?.fill(7)
      return Buffer.concat(sent)
    },
    decode: (bytes) => {
      const handlers: Array<(bytes: Uint8Array) => void> = []
      const received: number[] = []
      const accept = MovableStream.accepting((carrier) =>
        carrier.onBytes((chunk) => received.push(...chunk)),
      )
      accept(stub({ onBytes: (handler) => handlers.push(handler) }))
      handlers[0]?.(bytes)
      return { received }
    },
  }
}

/** Texts in queries, responses and errors that the receiving node compares with its own. */
function textSamples(): WireSample[] {
  const marks: readonly AssumedColumns[] = [
    {
      relation: 'main."Orders"',
      digest: '0123456789ab',
      record: recordDigest(null),
      definition: definitionDigest('CREATE TABLE Orders(id INTEGER);'),
    },
    { kind: 'type', relation: 'stage', digest: '0123456789ab' },
    {
      kind: 'exists',
      relation: 'main."Orders"',
      digest: 'true',
      record: namesDigest([{ kind: 'table', schema: 'main', name: 'Orders', quoted: ['Orders'] }]),
    },
    {
      kind: 'view',
      relation: 'halves',
      digest: viewDigest('SELECT * FROM (FROM t) AS "numeric columns 0 2"'),
    },
  ]
  const texts = {
    'query for the schema version': SCHEMA_VERSION_QUERY,
    'query for names': NAMES_QUERY,
    'query for a table definition': TABLE_DEFINITION_QUERY,
    'query for a view definition': VIEW_DEFINITION_QUERY,
    'reason for a missing description': COLUMNS_OF_DATA,
    'kind of a lock timeout': String(lockTimeoutError(250).details['kind']),
    'statement that keeps a transaction active': STILL_ACTIVE,
    'response without a position': NO_POSITION,
    'response for an overdue position': OVERDUE,
    'response for unsent commits': UNSENT,
  }
  return [
    {
      name: 'column marks',
      encode: () => Buffer.from(marks.map(columnsMark).join('')),
      decode: (bytes) => readColumnMarks(Buffer.from(bytes).toString()),
    },
    ...Object.entries(texts).map(([name, text]) => ({
      name,
      encode: () => Buffer.from(text),
      decode: (bytes: Uint8Array) => ({ text: Buffer.from(bytes).toString() }),
    })),
  ]
}

/** What JSON has no form for, in one that it has. */
export function plain(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_key, inner: unknown) =>
      typeof inner === 'bigint'
        ? `${inner}n`
        : inner instanceof Uint8Array
          ? `bytes:${Buffer.from(inner).toString('hex')}`
          : inner instanceof Map
            ? Object.fromEntries(inner)
            : inner,
    ) ?? 'null',
  ) as unknown
}
