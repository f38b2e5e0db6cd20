/**
 * Converts entries, snapshots and consensus messages to and from coordination.proto. Functions that
 * read throw a RangeError for malformed input; the decoders of this folder catch it.
 */
import type {
  Configuration,
  ElectionCause,
  Entry,
  Message,
  Position,
  Snapshot,
  Voter,
} from '../raft/core/types.ts'
import { isCount } from '../../mesh/membership/wire/decoding.ts'
import { toWire } from '../../mesh/membership/wire/record.ts'
import type * as wire from './generated/coordination.ts'

const noBytes = new Uint8Array(0)
const entryKinds = { command: 1, configuration: 2, start: 3 } as const
/** Kinds of messages. The index is their number on the wire, so only append to this list. */
const messageKinds: readonly (Message['kind'] | null)[] = [
  null,
  'append',
  'append-reply',
  'heartbeat',
  'heartbeat-reply',
  'vote',
  'pre-vote',
  'vote-reply',
  'pre-vote-reply',
  'snapshot',
  'take-over',
]
const causes: readonly (ElectionCause | null)[] = [null, 'transfer', 'ended']

export function malformed(what: string): never {
  throw new RangeError(`${what} is malformed`)
}

/**
 * Returns the value of a required field.
 * @throws RangeError when the field is missing
 */
export function present<Value>(value: Value | undefined, what: string): Value {
  return value === undefined ? malformed(what) : value
}

export function counted(value: number, what: string): number {
  return isCount(value) ? value : malformed(what)
}

export function named(value: string, what: string): string {
  return value === '' ? malformed(what) : value
}

export function entryToWire(entry: Entry): wire.Entry {
  const { index, term, kind } = entry
  const message: wire.Entry = { index, term, kind: entryKinds[kind], data: noBytes }
  if (kind === 'command') return { ...message, data: toWire(entry.data) }
  if (kind === 'start') return message
  return { ...message, configuration: configurationToWire(entry.configuration) }
}

export function entryFromWire(message: wire.Entry): Entry {
  const position = positionFromWire(message)
  switch (message.kind) {
    case entryKinds.command:
      return { ...position, kind: 'command', data: copied(message.data) }
    case entryKinds.configuration:
      return {
        ...position,
        kind: 'configuration',
        configuration: configurationFromWire(message.configuration),
      }
    case entryKinds.start:
      return { ...position, kind: 'start' }
    default:
      return malformed('the kind of an entry')
  }
}

export function snapshotToWire({ index, term, configuration, data }: Snapshot): wire.Snapshot {
  return {
    index,
    term,
    configuration: configurationToWire(configuration),
    data: toWire(data),
  }
}

export function snapshotFromWire(message: wire.Snapshot): Snapshot {
  return {
    ...positionFromWire(message),
    configuration: configurationFromWire(message.configuration),
    data: copied(message.data),
  }
}

/** Copies the bytes: decoders return views, which would keep a whole chunk in memory. */
function copied(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}

export function messageToWire(message: Message): wire.Message {
  const { from, to, term, kind } = message
  const envelope: wire.Message = {
    kind: messageKinds.indexOf(kind),
    from,
    to,
    term,
    entries: [],
    commit: 0,
    round: 0,
    agrees: false,
    index: 0,
    cause: 0,
    run: '',
  }
  switch (kind) {
    case 'append':
      return {
        ...envelope,
        position: positionToWire(message.previous),
        entries: message.entries.map(entryToWire),
        commit: message.commit,
      }
    case 'append-reply':
      return {
        ...envelope,
        agrees: message.isAccepted,
        index: message.index,
        ...(message.hint === null ? {} : { position: positionToWire(message.hint) }),
      }
    case 'heartbeat':
      return { ...envelope, commit: message.commit, round: message.round, run: message.run }
    case 'heartbeat-reply':
      return { ...envelope, round: message.round }
    case 'vote':
    case 'pre-vote':
      return {
        ...envelope,
        position: positionToWire(message.last),
        cause: causes.indexOf(message.cause),
        ...(message.endedRun === null ? {} : { endedRun: message.endedRun }),
      }
    case 'vote-reply':
    case 'pre-vote-reply':
      return { ...envelope, agrees: message.isGranted }
    case 'snapshot':
      return { ...envelope, snapshot: snapshotToWire(message.snapshot) }
    case 'take-over':
      return envelope
  }
}

/** Returns null for a kind that this version does not know. */
export function messageFromWire(message: wire.Message): Message | null {
  const { agrees, position } = message
  const envelope = {
    from: named(message.from, 'the sender'),
    to: named(message.to, 'the receiver'),
    term: counted(message.term, 'the term'),
  }
  const commit = counted(message.commit, 'the committed index')
  const round = counted(message.round, 'the round')
  const kind = messageKinds[message.kind]
  if (kind === undefined) return null
  if (kind === null) return malformed('the kind of a message')
  switch (kind) {
    case 'append': {
      const previous = positionFromWire(position)
      const entries = message.entries.map(entryFromWire)
      const isInOrder = entries.every(({ index }, at) => index === previous.index + 1 + at)
      return isInOrder
        ? { ...envelope, kind, previous, entries, commit }
        : malformed('a list of entries')
    }
    case 'append-reply': {
      const index = counted(message.index, 'the index')
      const hint = position === undefined ? null : positionFromWire(position)
      return { ...envelope, kind, isAccepted: agrees, index, hint }
    }
    case 'heartbeat':
      return { ...envelope, kind, commit, round, run: message.run }
    case 'heartbeat-reply':
      return { ...envelope, kind, round }
    case 'vote':
    case 'pre-vote': {
      // A vote request with an unknown cause gets no exception from the usual rules.
      const cause = causes[message.cause] ?? null
      const endedRun = message.endedRun ?? null
      return { ...envelope, kind, last: positionFromWire(position), cause, endedRun }
    }
    case 'vote-reply':
    case 'pre-vote-reply':
      return { ...envelope, kind, isGranted: agrees }
    case 'snapshot':
      return {
        ...envelope,
        kind,
        snapshot: snapshotFromWire(present(message.snapshot, 'the snapshot')),
      }
    case 'take-over':
      return { ...envelope, kind }
  }
}

function positionToWire({ index, term }: Position): wire.Position {
  return { index, term }
}

function positionFromWire(message: wire.Position | undefined): Position {
  const { index, term } = present(message, 'a position')
  return { index: counted(index, 'an index'), term: counted(term, 'a term') }
}

function configurationToWire({ voters, learners }: Configuration): wire.Configuration {
  const copy = ({ id, peerId }: Voter): wire.Voter => ({ id, peerId })
  return { voters: voters.map(copy), learners: learners.map(copy) }
}

function configurationFromWire(message: wire.Configuration | undefined): Configuration {
  const { voters, learners } = present(message, 'a configuration')
  const read = ({ id, peerId }: wire.Voter): Voter => ({
    id: named(id, 'the id of a voter'),
    peerId: named(peerId, 'the node of a voter'),
  })
  return { voters: voters.map(read), learners: learners.map(read) }
}
