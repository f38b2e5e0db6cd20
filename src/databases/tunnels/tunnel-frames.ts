/**
 * A tunnel lets a session on one node borrow a connection to the PostgreSQL server of another node.
 * A frame has a kind in one byte, its length in four (big-endian), and a body.
 * Most frames carry PostgreSQL's own messages, which may be split anywhere. Unknown kinds are
 * skipped.
 */
import { MeshError } from '../../base/errors.ts'
import type { Access } from '../../engines/engine.ts'
import { fieldsOf, parseFields } from '../../base/json-fields.ts'
import { databaseNameForm } from '../../base/name-forms.ts'
import { passwordOf, type RoleLogin } from '../../engines/postgres/connections/role-login.ts'
import { readKeys } from '../../engines/postgres/connections/scram-keys.ts'
import type { DatabaseIdentity, LinkState } from '../../engines/postgres/links/server-link.ts'
import { decodeFailure, encodeFailure } from '../../query-protocol/wire/failures.ts'
import { decodeFrame } from '../../query-protocol/wire/messages.ts'

/** Carries many tunnels (base/streams/multiplexer), over a direct connection if it can. */
export const TUNNELS_PROTOCOL = '/reedbase/postgres/3.0'

export const TunnelKind = {
  /** Both sides send PostgreSQL's messages in these frames. */
  data: 1,
  /** The session requests a connection. */
  take: 2,
  /** The server grants a connection. */
  taken: 3,
  /** The server has no connection, or has lost it. */
  failure: 4,
  /** The session cancels the running statement. */
  cancel: 5,
  /** The session returns the connection. */
  release: 6,
  /** The server reports that other sessions wait for the connection. */
  wanted: 7,
  /** The session pins the connection, or unpins it. */
  pin: 8,
  /** The server reports a change of `ServerBody`. */
  server: 9,
  /** The server reports that PostgreSQL has a `cancel`. */
  cancelled: 10,
  /** The session sends a read that may run only if the replica is level with the primary. */
  ifLevel: 11,
  /** The server has dropped that read. */
  notLevel: 12,
  /** Comes before the last data of an answer, and says how long PostgreSQL took for it. */
  took: 13,
} as const

export interface TakeBody {
  /** Numbers the sessions of a stream. Responses carry it, as they may cross the next request. */
  readonly id: number
  readonly database: string
  readonly access: Access
  /** The client's own role; absent if it runs as the node's. */
  readonly role?: RoleLogin | undefined
  /** The client may only read. */
  readonly isReadOnly?: boolean | undefined
}

export interface TakenBody {
  readonly id: number
  /** Settings that the server has reported. */
  readonly reported: ReadonlyMap<string, string>
  /** The server's process. */
  readonly processId?: number
  /** Whether the peer's limit allows a statement that pins the connection. */
  readonly mayPin?: boolean
  /** Whether the database has `pool=session` at the peer. */
  readonly isForSession?: boolean
  /** The role of the request, if the peer has logged in as that role. */
  readonly user?: string | undefined
  /** Whether the connection must not pass to another session. */
  readonly isSingleUse?: boolean
  /** Whether the connection leads through a transaction pooler. */
  readonly isShared?: boolean
  /** Whether it leads through no pooler at all. */
  readonly isDirect?: boolean
  readonly allowsLongReads?: boolean
  readonly database?: DatabaseIdentity
  /** See `LinkState.meshSettings`. */
  readonly meshSettings?: Readonly<Record<string, string>>
}

/** The facts about a server that may change while a session has its connection. */
type ServerBody = Pick<LinkState, 'allowsLongReads'>

const HEAD_BYTES = 5
const TIME_BYTES = 4
const CONTROL_BYTES_MAX = 64 << 10

export function tunnelFrame(kind: number, body: Uint8Array = new Uint8Array(0)): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + body.length)
  frame[0] = kind
  frame.writeUInt32BE(body.length, 1)
  frame.set(body, HEAD_BYTES)
  return frame
}

/** @throws MeshError for a role without a password */
export function takeFrame({ role, ...body }: TakeBody): Buffer {
  const sent = { ...body, role: role && sentRole(role) }
  return tunnelFrame(TunnelKind.take, Buffer.from(JSON.stringify(sent)))
}

function sentRole(role: RoleLogin): object {
  const { user, keys, isAccepted } = role
  // A request needs a password, which the peer ignores if keys come with it.
  return { user, password: keys === undefined ? passwordOf(role) : '-', ...keys?.(), isAccepted }
}

/** Returns null for a malformed request. */
export function readTake(body: Buffer): TakeBody | null {
  const { id, database, access, role, isReadOnly } = parseFields(body)
  const isValid =
    typeof id === 'number' &&
    typeof database === 'string' &&
    databaseNameForm.test(database) &&
    (access === 'read' || access === 'write')
  if (!isValid) return null
  if (role === undefined)
    return { id, database, access, ...(isReadOnly === true && { isReadOnly }) }
  const { user, password, isAccepted } = fieldsOf(role)
  if (!isLoginText(user) || !isLoginText(password)) return null
  const keys = readKeys(fieldsOf(role))
  const secret = keys === null ? { password: () => password } : { password: null, keys: () => keys }
  const login = { user, ...secret, mayBeTrusted: false, isAccepted: isAccepted === true }
  return { id, database, access, role: login }
}

/** `pg` replaces an empty text with a default, and a zero byte would end the text early. */
function isLoginText(text: unknown): text is string {
  return typeof text === 'string' && text !== '' && !text.includes('\0')
}

/** A node of 0.9.0 uses these abilities only if the peer announces them. */
const FLAGS_OF_0_9 = { confirmsCancel: true, checksLevel: true, isPooled: true }

export function takenFrame(taken: TakenBody): Buffer {
  const body = { ...taken, ...FLAGS_OF_0_9, reported: Object.fromEntries(taken.reported) }
  return tunnelFrame(TunnelKind.taken, Buffer.from(JSON.stringify(body)))
}

export function readTaken(body: Buffer): TakenBody {
  const { id, reported, processId, mayPin, isForSession, user, ...flags } = parseFields(body)
  const { isSingleUse, isShared, isDirect, allowsLongReads } = flags
  const { name, oid } = fieldsOf(flags['database'])
  const meshSettings = textsOf(flags['meshSettings'])
  return {
    id: Number(id),
    ...(typeof processId === 'number' && { processId }),
    ...(typeof mayPin === 'boolean' && { mayPin }),
    ...(typeof isForSession === 'boolean' && { isForSession }),
    ...(typeof user === 'string' && { user }),
    ...(isSingleUse === true && { isSingleUse }),
    ...(isShared === true && { isShared }),
    ...(isDirect === true && { isDirect }),
    ...(allowsLongReads === true && { allowsLongReads }),
    ...(typeof name === 'string' && typeof oid === 'string' && { database: { name, oid } }),
    ...(meshSettings.length > 0 && { meshSettings: Object.fromEntries(meshSettings) }),
    reported: new Map(textsOf(reported)),
  }
}

function textsOf(value: unknown): Array<[string, string]> {
  return Object.entries(fieldsOf(value)).filter(
    (entry): entry is [string, string] => typeof entry[1] === 'string',
  )
}

/** The body is the primary's `SYSTEM/TIMELINE`, a zero byte, and the messages of the read. */
export function ifLevelFrame(messages: Buffer, history: string): Buffer {
  const messagesAt = HEAD_BYTES + history.length + 1
  const frame = Buffer.allocUnsafe(messagesAt + messages.length)
  frame[0] = TunnelKind.ifLevel
  frame.writeUInt32BE(frame.length - HEAD_BYTES, 1)
  frame.write(history, HEAD_BYTES, 'latin1')
  frame[messagesAt - 1] = 0
  frame.set(messages, messagesAt)
  return frame
}

/** Returns a copy of the messages, which outlasts the frame. Null for a malformed body. */
export function readIfLevel(
  body: Buffer,
): { readonly messages: Buffer; readonly history: string } | null {
  const end = body.indexOf(0)
  if (end <= 0 || end === body.length - 1) return null
  return { messages: Buffer.from(body.subarray(end + 1)), history: body.toString('latin1', 0, end) }
}

/** Returns a `took` frame with the time in microseconds, and a `data` frame with the messages. */
export function timedFrames(messages: Buffer, serverMs: number): Buffer {
  const dataAt = HEAD_BYTES + TIME_BYTES
  const frames = Buffer.allocUnsafe(dataAt + HEAD_BYTES + messages.length)
  frames[0] = TunnelKind.took
  frames.writeUInt32BE(TIME_BYTES, 1)
  frames.writeUInt32BE(Math.min(Math.round(1000 * serverMs), 0xffff_ffff), HEAD_BYTES)
  frames[dataAt] = TunnelKind.data
  frames.writeUInt32BE(messages.length, dataAt + 1)
  frames.set(messages, dataAt + HEAD_BYTES)
  return frames
}

export function readTookMs(body: Buffer): number | undefined {
  return body.length < TIME_BYTES ? undefined : body.readUInt32BE() / 1000
}

export function serverFrame({ allowsLongReads }: ServerBody): Buffer {
  return tunnelFrame(TunnelKind.server, Buffer.from(JSON.stringify({ allowsLongReads })))
}

export function readServerBody(body: Buffer): ServerBody {
  const { allowsLongReads } = parseFields(body)
  return { allowsLongReads: allowsLongReads === true }
}

/** Encodes a failure. `isStarted` means that a statement may have been executed. */
export function failureFrame(id: number, error: MeshError, isStarted: boolean): Buffer {
  return tunnelFrame(TunnelKind.failure, encodeFailure(id, error, isStarted))
}

export function readFailure(body: Buffer): { readonly id: number; readonly error: MeshError } {
  const failure = decodeFrame(body)?.failure
  return failure === undefined
    ? { id: -1, error: new MeshError('ERR_PROTOCOL', 'the peer sent an unreadable error') }
    : { id: failure.id, error: decodeFailure(failure) }
}

export interface TunnelHandler {
  /** Receives a chunk of PostgreSQL's messages. */
  handleData(bytes: Buffer): void
  handleControl(kind: number, body: Buffer): void
}

/** Splits a stream into frames. Data is passed on as it arrives. */
export class TunnelReader {
  /** Bytes of a data frame that have yet to come. */
  #dataBytes = 0
  #held: Buffer = Buffer.alloc(0)

  /** @throws MeshError on a frame that is too long; the stream is then unusable */
  push(received: Uint8Array, handler: TunnelHandler): void {
    const bytes = Buffer.from(received.buffer, received.byteOffset, received.byteLength)
    const chunk = this.#held.length === 0 ? bytes : Buffer.concat([this.#held, bytes])
    let at = 0
    for (;;) {
      if (this.#dataBytes > 0 && at < chunk.length) {
        const data = chunk.subarray(at, at + this.#dataBytes)
        this.#dataBytes -= data.length
        at += data.length
        handler.handleData(data)
      }
      if (this.#dataBytes > 0 || chunk.length - at < HEAD_BYTES) break
      const kind = chunk[at] as number
      const length = chunk.readUInt32BE(at + 1)
      const bodyAt = at + HEAD_BYTES
      if (kind === TunnelKind.data) {
        this.#dataBytes = length
        at = bodyAt
        continue
      }
      if (length > CONTROL_BYTES_MAX)
        throw new MeshError(
          'ERR_PROTOCOL',
          `a frame of ${length} bytes; at most ${CONTROL_BYTES_MAX} are allowed`,
        )
      if (chunk.length < bodyAt + length) break
      at = bodyAt + length
      handler.handleControl(kind, chunk.subarray(bodyAt, at))
    }
    this.#held = chunk.subarray(at)
  }
}
