/**
 * Encodes and decodes the frames of messages between nodes. Handwritten code handles the frequent
 * `Message`, and the slower generated codec handles the rest. Decoders never throw: they return
 * null for frames that the protocol does not allow.
 */
import {
  type Confirmation,
  groupOf,
  type IncomingPart,
  QUEUES,
  type MessageFailure,
  type MessageId,
  type MessageKind,
  type Outgoing,
  type Question,
} from '../core/types.ts'
import { isErrorCode, decodeDetails } from '../../../base/errors.ts'
import { Failure, Frame, Id, type Confirmation as WireConfirmation } from './generated/messages.ts'
import { ProtobufReader } from '../../../base/protobuf/reader.ts'
import { ProtobufWriter } from '../../../base/protobuf/writer.ts'

export const MESSAGES_PROTOCOL = '/reedbase/messages/1.0'
/**
 * Maximum size of a frame. The head of a message holds up to 128 characters of type, and a failure.
 */
export const MESSAGE_FRAME_BYTES_MAX = 128 << 10
export const TYPE_CHARACTERS_MAX = 128
const failureCharactersMax = 4_096

/** Kinds of messages. The index is their number on the wire, so only append to this list. */
const kinds: readonly MessageKind[] = ['send', 'request', 'reply']
const limits = { limits: { confirmation: { failures: 4_096 } } }

/** One writer for all frames, because each is encoded in one synchronous step. */
const writer = new ProtobufWriter()
const reader = new ProtobufReader()
const noBytes = new Uint8Array(0)

export type MessagesFrame = { readonly run: number } & (
  | { readonly kind: 'message'; readonly part: IncomingPart }
  | { readonly kind: 'confirmation'; readonly confirmation: Confirmation }
  | { readonly kind: 'question'; readonly question: Question }
  | { readonly kind: 'withdrawal'; readonly id: MessageId }
  /** A frame of a later version. */
  | { readonly kind: 'unknown' }
)

/** Encodes the part of a message from `offset` to `end`. */
export function encodeMessage(
  run: number,
  message: Omit<Outgoing<unknown>, 'owner'>,
  { offset, end }: { readonly offset: number; readonly end: number },
): Uint8Array {
  const { body, answers, failure } = message
  const isWhole = end - offset === body.length
  writer.reset()
  writer.double(1, run)
  const begun = writer.begin(2)
  if (message.queue > 0) writer.uint32(1, message.queue)
  writer.double(2, message.sequence)
  const kind = kinds.indexOf(message.kind)
  if (kind > 0) writer.uint32(3, kind)
  if (message.type !== '') writer.string(4, message.type)
  if (end > offset) writer.bytes(5, isWhole ? body : body.subarray(offset, end))
  if (message.form > 0) writer.uint32(6, message.form)
  if (!isWhole) writer.uint32(7, body.length)
  if (offset > 0) writer.uint32(8, offset)
  if (message.isRepeated) writer.double(9, message.firstSentTo)
  if (answers !== null) writer.bytes(10, Id.encode({ ...answers, line: answers.queue }))
  if (failure !== null) writer.bytes(11, Failure.encode(toWire(failure)))
  writer.end(begun)
  return writer.finish()
}

/** Encodes a confirmation, in several frames if its failures do not fit into one. */
export function encodeConfirmation(run: number, confirmation: Confirmation): Uint8Array[] {
  const { queue, failures, hasAll, ...progress } = confirmation
  const wire: WireConfirmation = {
    ...progress,
    line: queue,
    failures: failures.map(({ sequence, failure }) => ({ sequence, failure: toWire(failure) })),
    ...(hasAll === null ? {} : { hasAll }),
  }
  const frame = Frame.encode({ run, confirmation: wire })
  const half = failures.length >> 1
  const last = failures[half - 1]
  if (frame.length <= MESSAGE_FRAME_BYTES_MAX || last === undefined) return [frame]
  // Confirm only up to `last`: the second half reports the later failures.
  const upTo = Math.min(progress.upTo, last.sequence)
  const first = { ...confirmation, upTo, failures: failures.slice(0, half), hasAll: null }
  return [
    ...encodeConfirmation(run, first),
    ...encodeConfirmation(run, { ...confirmation, failures: failures.slice(half) }),
  ]
}

export function encodeQuestion(run: number, question: Omit<Question, 'run'>): Uint8Array {
  return Frame.encode({ run, question: { ...question, line: question.queue } })
}

export function encodeWithdrawal(run: number, { queue, sequence }: Omit<MessageId, 'run'>) {
  return Frame.encode({ run, withdrawal: { line: queue, sequence } })
}

/** Returns null if the bytes are not a valid frame. */
export function decodeMessagesFrame(bytes: Uint8Array): MessagesFrame | null {
  reader.begin(bytes)
  let run = 0
  let part: IncomingPart | null | undefined
  while (reader.hasMore) {
    const tag = reader.uint32()
    if (tag >>> 3 === 1) run = reader.double()
    else if (tag >>> 3 === 2 && part === undefined) part = readMessage(run)
    else return decodeRare(bytes)
  }
  const isBroken = reader.isBroken
  reader.finish()
  if (isBroken || part === null || !isNumber(run)) return null
  return part === undefined ? { run, kind: 'unknown' } : { run, kind: 'message', part }
}

/** The fields of a message while it is being read. Unread fields have their defaults. */
interface MessageFields {
  queue: number
  sequence: number
  kind: number
  type: string
  body: Uint8Array
  form: number
  /** Size of the whole body; -1 if `body` is complete. */
  bodyBytes: number
  offset: number
  firstSentTo: number | null
  answers: MessageId | null
  failure: MessageFailure | null
}

function readMessage(run: number): IncomingPart | null {
  const outer = reader.enter()
  const fields: MessageFields = {
    queue: 0,
    sequence: 0,
    kind: 0,
    type: '',
    body: noBytes,
    form: 0,
    bodyBytes: -1,
    offset: 0,
    firstSentTo: null,
    answers: null,
    failure: null,
  }
  while (reader.hasMore) readField(reader.uint32(), fields)
  reader.leave(outer)
  const { queue, sequence, type, form, body, bodyBytes, offset, firstSentTo, answers, failure } =
    fields
  const kind = kinds[fields.kind]
  const isAllowed =
    kind !== undefined &&
    queue < QUEUES &&
    isNumber(sequence) &&
    type.length <= TYPE_CHARACTERS_MAX &&
    (kind === 'reply') === (answers !== null) &&
    (kind === 'reply') === (groupOf(queue) === 'reply')
  if (!isAllowed) return null
  return {
    run,
    queue,
    sequence,
    kind,
    type,
    form,
    body,
    answers,
    failure,
    bodyBytes: bodyBytes === -1 ? body.length : bodyBytes,
    offset,
    firstSentTo,
  }
}

function readField(tag: number, fields: MessageFields): void {
  switch (tag >>> 3) {
    case 1:
      fields.queue = reader.uint32()
      break
    case 2:
      fields.sequence = reader.double()
      break
    case 3:
      fields.kind = reader.uint32()
      break
    case 4:
      fields.type = reader.string()
      break
    case 5:
      fields.body = reader.bytes()
      break
    case 6:
      fields.form = reader.uint32()
      break
    case 7:
      fields.bodyBytes = reader.uint32()
      break
    case 8:
      fields.offset = reader.uint32()
      break
    case 9:
      fields.firstSentTo = reader.double()
      break
    case 10:
      fields.answers = readId(reader.bytes())
      break
    case 11:
      fields.failure = readFailure(reader.bytes())
      break
    default:
      reader.skip(tag)
  }
}

function decodeRare(bytes: Uint8Array): MessagesFrame | null {
  let frame: Frame
  try {
    frame = Frame.decode(bytes, limits)
  } catch {
    return null
  }
  const { run, confirmation, question, withdrawal } = frame
  const id = confirmation ?? question ?? withdrawal
  if (!isNumber(run)) return null
  if (id === undefined) return { run, kind: 'unknown' }
  if (id.line >= QUEUES) return null
  if (confirmation !== undefined) {
    const { failures, hasAll, ...progress } = confirmation
    return {
      run,
      kind: 'confirmation',
      confirmation: {
        ...withQueue(progress),
        failures: failures.map(({ sequence, failure }) => ({
          sequence,
          failure: fromWire(failure ?? Failure.decode(noBytes)),
        })),
        hasAll: hasAll ?? null,
      },
    }
  }
  if (question !== undefined)
    return { run, kind: 'question', question: { run, ...withQueue(question) } }
  return withdrawal === undefined
    ? null
    : { run, kind: 'withdrawal', id: { run, ...withQueue(withdrawal) } }
}

/** Renames the wire's field `line`, which holds the index of a queue. */
function withQueue<Wire extends { line: number }>({ line, ...rest }: Wire) {
  return { ...rest, queue: line }
}

function readId(bytes: Uint8Array): MessageId | null {
  try {
    return withQueue(Id.decode(bytes))
  } catch {
    return null
  }
}

function readFailure(bytes: Uint8Array): MessageFailure {
  try {
    return fromWire(Failure.decode(bytes))
  } catch {
    return fromWire(Failure.decode(noBytes))
  }
}

function toWire({ code, message, nextStep, details, isHandled }: MessageFailure): Failure {
  return {
    code,
    message: message.slice(0, failureCharactersMax),
    nextStep: nextStep?.slice(0, failureCharactersMax) ?? '',
    details: details === undefined ? '' : JSON.stringify(details).slice(0, failureCharactersMax),
    isHandled,
  }
}

function fromWire({ code, message, nextStep, details, isHandled }: Failure): MessageFailure {
  const isKnown = isErrorCode(code)
  return {
    code: isKnown ? code : 'ERR_PROTOCOL',
    message: isKnown
      ? message
      : `${message} (unknown error code ${JSON.stringify(code.slice(0, 64))})`,
    ...(nextStep === '' ? {} : { nextStep }),
    ...(details === '' ? {} : { details: decodeDetails(details) }),
    isHandled,
  }
}

function isNumber(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}
