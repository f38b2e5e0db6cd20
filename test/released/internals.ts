/** The only modules inside src and test/unit that the tests of the last release import. */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import * as commands from '../../src/coordination/wire/commands.ts'
import * as consensus from '../../src/coordination/wire/frames.ts'
import * as discovery from '../../src/databases/discovery/wire.ts'
import * as takeover from '../../src/databases/replication/takeover/wire.ts'
import { ROUNDS_PROTOCOL } from '../../src/databases/replication/takeover/types.ts'
import { COPIES_PROTOCOL, HANDOVER_PROTOCOL } from '../../src/databases/replication/types.ts'
import * as copyChecks from '../../src/databases/replication/watch/wire.ts'
import * as handover from '../../src/databases/replication/wire/handover.ts'
import * as copies from '../../src/databases/replication/wire/messages.ts'
import * as defaults from '../../src/databases/writer/wire/defaults.ts'
import * as position from '../../src/databases/writer/wire/position.ts'
import { MeshError } from '../../src/index.ts'
import * as invitation from '../../src/mesh/membership/joining/wire/invitation.ts'
import * as keys from '../../src/mesh/membership/keys/wire/keys.ts'
import * as load from '../../src/mesh/load/wire/load.ts'
import { PATH_CHECK_REQUESTS } from '../../src/mesh/membership/reachability/wire/path-check.ts'
import { MemberRecord } from '../../src/mesh/membership/wire/generated/membership.ts'
import { unpackServers } from '../../src/mesh/membership/wire/packed-servers.ts'
import * as record from '../../src/mesh/membership/wire/record.ts'
import * as signatures from '../../src/mesh/membership/wire/signatures.ts'
import * as sync from '../../src/mesh/membership/wire/sync.ts'
import * as bodies from '../../src/mesh/messages/wire/bodies.ts'
import * as messages from '../../src/mesh/messages/wire/codec.ts'
import * as localMessages from '../../src/mesh/messages/wire/local-frames.ts'
import { CLAIM_PROTOCOL } from '../../src/mesh/transport/identity/claim.ts'
import * as settings from '../../src/node/mesh-settings/wire/mesh-settings.ts'
import * as restartPlan from '../../src/node/restarts/wire/restart-plan.ts'
import * as restarts from '../../src/node/restarts/wire/restarts.ts'
import * as users from '../../src/servers/access/users/wire/users.ts'
import * as locks from '../../src/postgres-emulation/advisory-locks/lock-messages.ts'
import { STEERING_REQUESTS } from '../../src/servers/postgres/steering/wire.ts'
import * as clients from '../../src/servers/postgres/peer-questions.ts'
import * as tunnel from '../../src/databases/tunnels/tunnel-frames.ts'

export { FakeProcess } from '../unit/cli/fake-context.ts'

/** Reads and writes one kind of message as nodes of today do. */
export interface Codec<Value> {
  /** @throws Error if a node refuses the message */
  decode(bytes: Uint8Array): Value
  encode(value: Value): Uint8Array
  /** Inflates the compressed fields, whose bytes depend on the version of zlib. */
  inflate?(bytes: Uint8Array): Uint8Array
}

type Decoded<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly reason: string }

function codec<Value>(
  decode: (bytes: Uint8Array) => Decoded<Value>,
  encode: (value: Value) => Uint8Array,
): Codec<Value> {
  return {
    encode,
    decode: (bytes) => {
      const decoded = decode(bytes)
      if (!decoded.ok) throw new Error(`the message is refused: ${decoded.reason}`)
      return decoded.value
    },
  }
}

/** Wraps the result of a decoder that refuses with null. */
function present<Value>(value: Value | null): Decoded<Value> {
  return value === null ? { ok: false, reason: 'it is malformed' } : { ok: true, value }
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8')
const json = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value))
const verifier = signatures.createRecordVerifier()
/** The key of `createTestSigner(1)`. Ed25519 gives the same signature each time. */
const privateKey = await generateKeyPairFromSeed('Ed25519', new Uint8Array(32).fill(1))

function encodeMessagesFrame(frame: messages.MessagesFrame): Uint8Array {
  switch (frame.kind) {
    case 'message': {
      const { run, body, bodyBytes, offset, firstSentTo, ...part } = frame.part
      const whole = new Uint8Array(bodyBytes)
      whole.set(body, offset)
      // The encoder takes a message in the sender's queue, and ignores these fields of it.
      const times = { addedMs: 0, untilMs: 0, dueTick: 0 }
      const links = { chain: null, previous: null, next: null }
      const sending = { peerId: '', isSent: false, isConfirmed: false, ...times, ...links }
      const repeated = { isRepeated: firstSentTo !== null, firstSentTo: firstSentTo ?? 0 }
      const message = { ...part, ...sending, ...repeated, body: whole }
      return messages.encodeMessage(run, message, { offset, end: offset + body.length })
    }
    case 'confirmation':
      return Buffer.concat(messages.encodeConfirmation(frame.run, frame.confirmation))
    case 'question':
      return messages.encodeQuestion(frame.run, frame.question)
    case 'withdrawal':
      return messages.encodeWithdrawal(frame.run, frame.id)
    case 'unknown':
      throw new Error('the kind of the frame is unknown')
  }
}

/** A frame between copies: a JSON text, and the bytes of a block. */
function copyFrame<Message extends object>(
  decode: (bytes: Uint8Array) => copies.Frame<Message> | null,
): Codec<copies.Frame<Message>> {
  return codec(
    (bytes) => present(decode(bytes)),
    ({ message, bytes }) => Uint8Array.of(...copies.encodeHead(message), ...bytes),
  )
}

/** A sender may choose which servers it packs, so this moves each to its database. */
function inflateRecord(bytes: Uint8Array): Uint8Array {
  const { packedServers, databases, ...fields } = MemberRecord.decode(bytes)
  if (packedServers === undefined) throw new Error('the record has no packed servers')
  const unpacked = unpackServers(packedServers, databases.length)
  if (!unpacked.ok) throw new Error(`the packed servers are refused: ${unpacked.reason}`)
  return MemberRecord.encode({
    ...fields,
    databases: databases.map((database, at) => {
      const server = unpacked.value[at]
      return server === undefined ? database : { ...database, server }
    }),
  })
}

/** Flags of `taken` that the last release reads. Today's encoder must add them by itself. */
const ABILITIES = ['confirmsCancel', 'checksLevel', 'isPooled']
const PLAIN_TUNNEL_KINDS = ['cancel', 'cancelled', 'notLevel', 'release', 'wanted', 'pin'] as const

type TunnelFrame =
  | { readonly kind: 'take'; readonly take: tunnel.TakeBody | null }
  | { readonly kind: 'taken'; readonly taken: tunnel.TakenBody }
  | { readonly kind: 'server'; readonly server: ReturnType<typeof tunnel.readServerBody> }
  | {
      readonly kind: 'failure'
      readonly id: number
      readonly code: MeshError['code']
      readonly message: string
    }
  | { readonly kind: 'ifLevel'; readonly read: NonNullable<ReturnType<typeof tunnel.readIfLevel>> }
  | { readonly kind: 'timed data'; readonly tookMs: number; readonly body: Uint8Array }
  | {
      readonly kind: 'data' | (typeof PLAIN_TUNNEL_KINDS)[number]
      readonly body: Uint8Array
    }

function readTunnelControl(number: number, body: Buffer): TunnelFrame | null {
  const { TunnelKind } = tunnel
  if (number === TunnelKind.take) return { kind: 'take', take: tunnel.readTake(body) }
  if (number === TunnelKind.taken) {
    const sent = Object.entries(JSON.parse(text(body)) as object)
    const abilities = Object.fromEntries(sent.filter(([name]) => ABILITIES.includes(name)))
    return { kind: 'taken', taken: { ...tunnel.readTaken(body), ...abilities } }
  }
  if (number === TunnelKind.server) return { kind: 'server', server: tunnel.readServerBody(body) }
  if (number === TunnelKind.failure) {
    const { id, error } = tunnel.readFailure(body)
    return { kind: 'failure', id, code: error.code, message: error.message }
  }
  if (number === TunnelKind.ifLevel) {
    const read = tunnel.readIfLevel(body)
    return read === null ? null : { kind: 'ifLevel', read }
  }
  const kind = PLAIN_TUNNEL_KINDS.find((name) => TunnelKind[name] === number)
  return kind === undefined ? null : { kind, body: new Uint8Array(body) }
}

function decodeTunnelFrame(bytes: Uint8Array): Decoded<TunnelFrame> {
  let frame: TunnelFrame | null = null
  let tookMs: number | undefined
  new tunnel.TunnelReader().push(bytes, {
    handleData: (data) => {
      const body = new Uint8Array(data)
      frame = tookMs === undefined ? { kind: 'data', body } : { kind: 'timed data', tookMs, body }
    },
    handleControl: (number, body) => {
      if (number === tunnel.TunnelKind.took) tookMs = tunnel.readTookMs(body)
      else frame = readTunnelControl(number, body)
    },
  })
  return present<TunnelFrame>(frame)
}

function encodeTunnelFrame(frame: TunnelFrame): Uint8Array {
  switch (frame.kind) {
    case 'take':
      if (frame.take === null) throw new Error('the request for a connection is refused')
      return tunnel.takeFrame(frame.take)
    case 'taken': {
      const fields = Object.entries(frame.taken).filter(([name]) => !ABILITIES.includes(name))
      return tunnel.takenFrame(Object.fromEntries(fields) as tunnel.TakenBody)
    }
    case 'server':
      return tunnel.serverFrame(frame.server)
    case 'ifLevel':
      return tunnel.ifLevelFrame(frame.read.messages, frame.read.history)
    case 'timed data':
      return tunnel.timedFrames(Buffer.from(frame.body), frame.tookMs)
    case 'failure':
      return tunnel.failureFrame(frame.id, new MeshError(frame.code, frame.message), false)
    default:
      return tunnel.tunnelFrame(tunnel.TunnelKind[frame.kind], frame.body)
  }
}

/**
 * The messages that test/unit/wire/recorded-messages.test.ts leaves out. Recordings hold the fields
 * of decoded values by name: when a field gets another name, map it back here.
 */
export const CODECS = {
  'keys question': codec(keys.decodeKeysQuestion, keys.encodeKeysQuestion),
  'keys answer': codec(keys.decodeKeysAnswer, keys.encodeKeysAnswer),
  'sync request': codec((bytes) => sync.decodeSyncRequest(bytes, verifier), sync.encodeSyncRequest),
  'sync answer': codec((bytes) => sync.decodeSyncAnswer(bytes, verifier), sync.encodeSyncAnswer),
  'member record': codec(record.decodeRecord, record.encodeRecord),
  'packed member record': {
    ...codec(record.decodeRecord, record.encodeRecord),
    inflate: inflateRecord,
  },
  'load snapshot': codec(load.decodeLoadSnapshot, ({ paths, copies, recipients, ...snapshot }) =>
    load.encodeLoadSnapshot(snapshot, paths, copies, recipients),
  ),
  invitation: codec(
    (bytes) => present(invitation.readInvitation(text(bytes))),
    (value) => Buffer.from(invitation.writeInvitation(value)),
  ),
  'users question': codec(users.decodeUsersQuestion, users.encodeUsersQuestion),
  'users answer': codec(users.decodeUsersAnswer, users.encodeUsersAnswer),
  'settings question': codec(settings.decodeSettingsQuestion, settings.encodeSettingsQuestion),
  'settings answer': codec(settings.decodeSettingsAnswer, settings.encodeSettingsAnswer),
  'signed setting': codec(
    (bytes) =>
      present(
        settings.decodeSetting({ key: 'settings/cpuThreshold', value: text(bytes), version: 4 }),
      ),
    (value) => Buffer.from(settings.createSettingSigner(privateKey).sign(value.key, value)),
  ),
  'restart question': codec(restarts.decodeRestartQuestion, restarts.encodeRestartQuestion),
  'restart report': codec(restarts.decodeNodeReport, restarts.encodeNodeReport),
  'restart plan': codec(
    (bytes) => present(restartPlan.decodeRestartPlan(text(bytes))),
    (plan) =>
      Buffer.from(
        restartPlan.encodeRestartPlan(
          restartPlan.signRestart(plan, signatures.signingKeyOf(privateKey)),
        ),
      ),
  ),
  'position request': codec(
    (bytes) => present(position.decodePositionRequest(bytes)?.database ?? null),
    (database) => position.encodePositionRequest({ database, about: null }),
  ),
  'position question': codec(
    (bytes) => present(position.decodePositionRequest(bytes)),
    position.encodePositionRequest,
  ),
  position: codec(
    (bytes) => present(position.decodePosition(bytes)),
    (value) => Buffer.from(value),
  ),
  'commit question': codec(
    (bytes) => present(position.decodeCommitQuestion(text(bytes))),
    (question) => Buffer.from(position.encodeCommitQuestion(question)),
  ),
  commits: codec(
    (bytes) => present(position.decodeCommits(bytes)),
    (commits) => Buffer.from(position.encodeCommits(commits)),
  ),
  standbys: codec(
    (bytes) => present({ answer: position.decodeStandbys(text(bytes)) }),
    ({ answer }) => Buffer.from(position.encodeStandbys(answer)),
  ),
  'server defaults': codec(
    (bytes) => present(defaults.decodeDefaults(text(bytes))),
    (values) => Buffer.from(defaults.encodeDefaults(values, Infinity)),
  ),
  'consensus frame': codec(consensus.decodeConsensusFrame, ({ group, frame }) => {
    if (frame === null) throw new Error('the kind of the frame is unknown')
    return consensus.encodeConsensusFrame(group, frame)
  }),
  'coordination command': codec(commands.decodeCommand, commands.encodeCommand),
  'coordination state': codec(commands.decodeState, commands.encodeState),
  'messages frame': codec(
    (bytes) => present(messages.decodeMessagesFrame(bytes)),
    encodeMessagesFrame,
  ),
  'message body': codec(
    ([form = 0, ...body]) =>
      present({ body: bodies.decodeBody({ form, body: Buffer.from(body) }) }),
    (value) => {
      const { form, body } = bodies.encodeBody(value.body)
      return Uint8Array.of(form, ...body)
    },
  ),
  'local messages frame': codec(
    (bytes) => present(localMessages.decodeLocalFrame(bytes)),
    ({ head, body }) => localMessages.encodeLocalFrame(head, body),
  ),
  'tunnel frame': codec(decodeTunnelFrame, encodeTunnelFrame),
  'copy request': copyFrame(copies.decodeRequest),
  'copy answer': copyFrame(copies.decodeAnswer),
  'takeover question': copyFrame((bytes) => copies.decodeFrame(bytes, takeover.questionSchema)),
  'takeover answer': copyFrame((bytes) => copies.decodeFrame(bytes, takeover.answerSchema)),
  'writer record': codec(
    (bytes) => present(takeover.recordSchema.parse(JSON.parse(text(bytes)))),
    (value) => json(value),
  ),
  'handover question': codec(
    (bytes) => present(handover.decodeQuestion(bytes)),
    (value) => handover.encode(value),
  ),
  'handover answer': codec(
    (bytes) => present(handover.decodeAnswer(bytes)),
    (value) => handover.encode(value),
  ),
  'lock request': codec(
    (bytes) => present(locks.decodeRequest(bytes)),
    (value) => json(value),
  ),
  'lock answer': codec(
    (bytes) => present(locks.decodeAnswer(bytes)),
    (value) => json(value),
  ),
  'client question': codec(
    (bytes) => present(clients.decodeQuestion(bytes)),
    (value) => clients.CLIENT_REQUESTS.question.encode(value),
  ),
  'client answer': codec(
    (bytes) => present(clients.decodeAnswer(bytes)),
    (value) => clients.CLIENT_REQUESTS.answer.encode(value),
  ),
  'copy status': codec(
    (bytes) => present(copyChecks.answerSchemas.status.parse(JSON.parse(text(bytes)))),
    (value) => json(value),
  ),
  'database finding': codec(
    (bytes) => present(discovery.readFinding(JSON.parse(text(bytes)))),
    (value) => json(value),
  ),
  'path check question': codec(
    (bytes) => PATH_CHECK_REQUESTS.question.decode(bytes),
    (value) => PATH_CHECK_REQUESTS.question.encode(value),
  ),
  'path check answer': codec(
    (bytes) => PATH_CHECK_REQUESTS.answer.decode(bytes),
    (value) => PATH_CHECK_REQUESTS.answer.encode(value),
  ),
  'steering question': codec(
    (bytes) => STEERING_REQUESTS.question.decode(bytes),
    (value) => STEERING_REQUESTS.question.encode(value),
  ),
  'steering answer': codec(
    (bytes) => STEERING_REQUESTS.answer.decode(bytes),
    (value) => STEERING_REQUESTS.answer.encode(value),
  ),
  'protocol name': codec(
    (bytes) => present(PROTOCOLS.find((name) => name === text(bytes)) ?? null),
    (name) => Buffer.from(name),
  ),
}

export type MessageKind = keyof typeof CODECS

export const PROTOCOLS: readonly string[] = [
  keys.KEYS_PROTOCOL,
  users.USERS_PROTOCOL,
  settings.MESH_SETTINGS_PROTOCOL,
  restarts.RESTART_PROTOCOL,
  position.POSITION_PROTOCOL,
  consensus.CONSENSUS_PROTOCOL,
  messages.MESSAGES_PROTOCOL,
  localMessages.LOCAL_MESSAGES_PROTOCOL,
  COPIES_PROTOCOL,
  HANDOVER_PROTOCOL,
  ROUNDS_PROTOCOL,
  locks.LOCKS_PROTOCOL,
  clients.CLIENTS_PROTOCOL,
  tunnel.TUNNELS_PROTOCOL,
  PATH_CHECK_REQUESTS.id,
  STEERING_REQUESTS.id,
  discovery.DATABASE_TYPE,
  position.POSITION_TYPE,
  CLAIM_PROTOCOL,
]
