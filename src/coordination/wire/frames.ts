/**
 * Frames of `/reedbase/consensus/1.0`: consensus messages among voters, requests of all nodes to
 * the leader with its answers, and its notices. Decoders return the reason of a refusal and never
 * throw.
 */
import type { Message } from '../raft/core/types.ts'
import type { CommandReply } from '../core/commands.ts'
import type { CoordinationAnswer, CoordinationRequest } from '../core/requests.ts'
import type { ClaimState, LeaseView } from '../leases/core/types.ts'
import { contain, type Decoded } from '../../mesh/membership/wire/decoding.ts'
import * as wire from './generated/coordination.ts'
import {
  decodeCommand,
  encodeCommand,
  holderFromWire,
  holderToWire,
  idFromWire,
  idToWire,
  valueFromWire,
} from './commands.ts'
import { counted, malformed, messageFromWire, messageToWire, named, present } from './consensus.ts'

export const CONSENSUS_PROTOCOL = '/reedbase/consensus/1.0'
export const CONSENSUS_WIRE_VERSION = 1
/** Maximum entries in one message. */
export const ENTRIES_MAX = 4_096
/** Maximum claims in one renewal request. */
export const RENEWED_CLAIMS_MAX = 4_096

const limits = {
  limits: {
    message: { entries: ENTRIES_MAX },
    request: { renewal: { claimIds: RENEWED_CLAIMS_MAX } },
  },
}

/** A voter that cannot write its log. */
export interface DiskFailure {
  readonly peerId: string
  readonly reason: string
}

export type ConsensusFrame =
  /** The first frame of a stream. */
  | {
      readonly kind: 'hello'
      /** Run of the sender's process. */
      readonly run: string
      /** Id of the sender's copy of the log; null if it has none. */
      readonly voter: string | null
    }
  | { readonly kind: 'message'; readonly message: Message }
  /** The leader asks a member to make a copy of the log. */
  | { readonly kind: 'enlist' }
  /** The member's answer to `enlist`: the id of its copy. */
  | { readonly kind: 'enlisted'; readonly voter: string }
  /** Reports to the voters why the sender cannot write its log; null once it can. */
  | { readonly kind: 'disk-failure'; readonly reason: string | null }
  | { readonly kind: 'request'; readonly number: number; readonly request: CoordinationRequest }
  | { readonly kind: 'answer'; readonly number: number; readonly answer: CoordinationAnswer }
  /** Notice of the leader to all other nodes. */
  | {
      readonly kind: 'notice'
      readonly leaderPeerId: string
      readonly term: number
      readonly voterPeerIds: readonly string[]
      /**
       * Groups that an operator has replaced with this one, after most of their voters were lost.
       */
      readonly replacedGroups: readonly string[]
      /** True if claims of the receiver have changed. */
      readonly claimsChanged: boolean
      /** Version of the last change of any value. */
      readonly valuesVersion: number
      readonly diskFailures: readonly DiskFailure[]
    }

/** @param group id of the group: 32 hexadecimal digits */
export function encodeConsensusFrame(group: string, frame: ConsensusFrame): Uint8Array {
  return wire.Frame.encode({ group: idToWire(group), ...frameToWire(frame) })
}

/** Decodes a frame. The result is null for a kind of a later version, which the caller ignores. */
export function decodeConsensusFrame(
  bytes: Uint8Array,
): Decoded<{ readonly group: string; readonly frame: ConsensusFrame | null }> {
  return contain(() => {
    const message = wire.Frame.decode(bytes, limits)
    return { group: idFromWire(message.group), frame: frameFromWire(message) }
  })
}

function frameToWire(frame: ConsensusFrame): Partial<wire.Frame> {
  switch (frame.kind) {
    case 'hello':
      return {
        hello: { wireVersion: CONSENSUS_WIRE_VERSION, run: frame.run, voter: frame.voter ?? '' },
      }
    case 'message':
      return { message: messageToWire(frame.message) }
    case 'enlist':
      return { enlist: true }
    case 'enlisted':
      return { enlisted: frame.voter }
    case 'disk-failure':
      return { diskFailure: frame.reason ?? '' }
    case 'request':
      return { request: { number: frame.number, ...requestToWire(frame.request) } }
    case 'answer':
      return { answer: { number: frame.number, ...answerToWire(frame.answer) } }
    case 'notice':
      return {
        notice: {
          leaderPeerId: frame.leaderPeerId,
          term: frame.term,
          voterPeerIds: [...frame.voterPeerIds],
          replacedGroups: frame.replacedGroups.map(idToWire),
          claims: frame.claimsChanged,
          valuesVersion: frame.valuesVersion,
          diskFailures: [...frame.diskFailures],
        },
      }
  }
}

function frameFromWire(frame: wire.Frame): ConsensusFrame | null {
  const { hello, message, request, answer, notice, enlist, enlisted, diskFailure } = frame
  if (message !== undefined) {
    const read = messageFromWire(message)
    return read === null ? null : { kind: 'message', message: read }
  }
  if (hello !== undefined)
    return {
      kind: 'hello',
      run: named(hello.run, 'the run of a process'),
      voter: hello.voter === '' ? null : hello.voter,
    }
  if (request !== undefined) {
    const read = requestFromWire(request)
    return read === null ? null : { kind: 'request', number: request.number, request: read }
  }
  if (answer !== undefined) {
    const read = answerFromWire(answer)
    return read === null ? null : { kind: 'answer', number: answer.number, answer: read }
  }
  if (enlist === true) return { kind: 'enlist' }
  if (enlisted !== undefined)
    return { kind: 'enlisted', voter: named(enlisted, 'the id of a voter') }
  if (diskFailure !== undefined)
    return { kind: 'disk-failure', reason: diskFailure === '' ? null : diskFailure }
  if (notice === undefined) return null
  return {
    kind: 'notice',
    leaderPeerId: named(notice.leaderPeerId, 'the leader'),
    term: counted(notice.term, 'the term'),
    voterPeerIds: notice.voterPeerIds,
    replacedGroups: notice.replacedGroups.map(idFromWire),
    claimsChanged: notice.claims,
    valuesVersion: counted(notice.valuesVersion, 'a version'),
    diskFailures: notice.diskFailures,
  }
}

function requestToWire(request: CoordinationRequest): Partial<wire.Request> {
  switch (request.kind) {
    case 'command':
      return { command: new Uint8Array(encodeCommand(request.command)) }
    case 'renew':
      return { renewal: { claimIds: request.claimIds.map(idToWire) } }
    case 'leases':
      return { leases: true }
    case 'values':
      return { values: request.prefix }
  }
}

/** Returns null for a kind that this version does not know. */
function requestFromWire(message: wire.Request): CoordinationRequest | null {
  if (message.command !== undefined) {
    const command = decodeCommand(message.command)
    if (!command.ok) throw new RangeError(command.reason)
    return { kind: 'command', command: command.value }
  }
  if (message.renewal !== undefined)
    return { kind: 'renew', claimIds: message.renewal.claimIds.map(idFromWire) }
  if (message.leases === true) return { kind: 'leases' }
  return message.values === undefined ? null : { kind: 'values', prefix: message.values }
}

const answerKinds: readonly (CoordinationAnswer['kind'] | null)[] = [
  null,
  'reply',
  'renewed',
  'leases',
  'values',
  'not-leader',
  'busy',
]

function answerToWire(answer: CoordinationAnswer): Omit<wire.Answer, 'number'> {
  const kind = answerKinds.indexOf(answer.kind)
  const message = { kind, states: [], leases: [], values: [] }
  switch (answer.kind) {
    case 'reply':
      return { ...message, reply: replyToWire(answer.reply) }
    case 'renewed':
      return { ...message, states: answer.states.map(claimStateToWire) }
    case 'leases':
      return { ...message, leases: answer.leases.map(leaseToWire) }
    case 'values':
      return { ...message, values: [...answer.values] }
    case 'not-leader':
      return answer.leaderPeerId === null
        ? message
        : { ...message, leaderPeerId: answer.leaderPeerId }
    case 'busy':
      return message
  }
}

/** Returns null for a kind that this version does not know. */
function answerFromWire(message: wire.Answer): CoordinationAnswer | null {
  const kind = answerKinds[message.kind]
  if (kind === undefined) return null
  if (kind === null) return malformed('the kind of an answer')
  switch (kind) {
    case 'reply':
      return { kind, reply: replyFromWire(present(message.reply, 'a reply')) }
    case 'renewed':
      return { kind, states: message.states.map(claimStateFromWire) }
    case 'leases':
      return { kind, leases: message.leases.map(leaseFromWire) }
    case 'values':
      return { kind, values: message.values.map(valueFromWire) }
    case 'not-leader':
      return { kind, leaderPeerId: message.leaderPeerId ?? null }
    case 'busy':
      return { kind }
  }
}

const replyKinds = { claim: 1, removed: 2, changed: 3, conflict: 4, full: 5 } as const

function replyToWire(reply: CommandReply): wire.Reply {
  const message = { kind: replyKinds[reply.kind], version: 0, reason: '' }
  if (reply.kind === 'claim') return { ...message, state: claimStateToWire(reply.state) }
  if (reply.kind === 'removed') return message
  if (reply.kind === 'full') return { ...message, reason: reply.reason }
  return { ...message, version: reply.version }
}

function replyFromWire(message: wire.Reply): CommandReply {
  const version = counted(message.version, 'a version')
  switch (message.kind) {
    case replyKinds.claim:
      return { kind: 'claim', state: claimStateFromWire(present(message.state, 'a claim')) }
    case replyKinds.removed:
      return { kind: 'removed' }
    case replyKinds.changed:
      return { kind: 'changed', version }
    case replyKinds.conflict:
      return { kind: 'conflict', version }
    case replyKinds.full:
      return { kind: 'full', reason: message.reason }
    default:
      return malformed('the kind of a reply')
  }
}

const stateKinds = { held: 1, waiting: 2, gone: 3 } as const

function claimStateToWire(state: ClaimState): wire.ClaimState {
  return {
    kind: stateKinds[state.kind],
    token: state.kind === 'held' ? state.token : 0,
    ahead: state.kind === 'waiting' ? state.ahead : 0,
  }
}

function claimStateFromWire({ kind, token, ahead }: wire.ClaimState): ClaimState {
  if (kind === stateKinds.held) return { kind: 'held', token: counted(token, 'a token') }
  if (kind === stateKinds.waiting) return { kind: 'waiting', ahead }
  return kind === stateKinds.gone ? { kind: 'gone' } : malformed('the state of a claim')
}

function leaseToWire({ name, token, holder, ttlMs, ...lease }: LeaseView): wire.Lease {
  return {
    name,
    token,
    holder: holderToWire(holder),
    ttlMs,
    sinceWallMs: lease.sinceWallMs,
    waiting: lease.waiting.map(holderToWire),
  }
}

function leaseFromWire(message: wire.Lease): LeaseView {
  return {
    name: named(message.name, 'the name of a lease'),
    token: counted(message.token, 'a token'),
    holder: holderFromWire(message.holder),
    ttlMs: message.ttlMs,
    sinceWallMs: counted(message.sinceWallMs, 'a time'),
    waiting: message.waiting.map(holderFromWire),
  }
}
