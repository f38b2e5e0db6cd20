/**
 * Reads what clients of PostgreSQL's protocol send (manual, "Message Formats"). After the startup
 * packets, each message has a type, a length that counts itself, and a body.
 */

export const STARTUP_BYTES_MAX = 10_000
/** Type and length. */
export const MESSAGE_HEAD_BYTES = 5

const JOINED_BYTES_MAX = 32 << 10

/** Ends the connection: nothing that follows can be read. */
export class ProtocolViolation extends Error {}

/** Collects the bytes of one client until whole messages are there. */
export class ClientMessages {
  #bytesMax: number
  /** The unfinished message, and the bytes that it needs at least. */
  #parts: Buffer[] = []
  #partBytes = 0
  #neededBytes = 0

  /** `bytesMax`: size of the largest message. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Bytes that wait for the rest of their message. */
  get heldBytes(): number {
    return this.#partBytes
  }

  allow(bytesMax: number): void {
    this.#bytesMax = bytesMax
  }

  /** Returns the startup packet with its length, once it is complete. @throws ProtocolViolation */
  pushStartup(chunk: Buffer): Buffer | null {
    return this.#push(chunk, startupEnd)
  }

  /** Returns all complete messages in one piece, or null. @throws ProtocolViolation */
  push(chunk: Buffer): Buffer | null {
    return this.#push(chunk, (bytes) => this.#messagesEnd(bytes, Infinity))
  }

  /** Returns one message, or null, and keeps those behind it. @throws ProtocolViolation */
  pushOne(chunk: Buffer): Buffer | null {
    return this.#push(chunk, (bytes) => this.#messagesEnd(bytes, 1))
  }

  #push(received: Buffer, endOf: (bytes: Buffer) => Span): Buffer | null {
    let bytes = received
    if (this.#partBytes > 0) {
      this.#keep(received)
      this.#partBytes += received.length
      if (this.#partBytes < this.#neededBytes) return null
      bytes = Buffer.concat(this.#parts, this.#partBytes)
    }
    const { end, neededBytes } = endOf(bytes)
    this.#parts = end === bytes.length ? [] : [bytes.subarray(end)]
    this.#partBytes = bytes.length - end
    this.#neededBytes = neededBytes
    return end === 0 ? null : bytes.subarray(0, end)
  }

  /**
   * Joins small parts of equal size, so that a client which sends byte by byte holds little more
   * memory than its bytes.
   */
  #keep(received: Buffer): void {
    let part = received
    for (
      let before = this.#parts.at(-1);
      before !== undefined && before.length <= part.length && part.length < JOINED_BYTES_MAX;
      before = this.#parts.at(-1)
    ) {
      this.#parts.pop()
      part = Buffer.concat([before, part])
    }
    this.#parts.push(part)
  }

  #messagesEnd(bytes: Buffer, messagesMax: number): Span {
    let end = 0
    for (let count = 0; bytes.length - end >= MESSAGE_HEAD_BYTES; count++) {
      if (count === messagesMax) return { end, neededBytes: 0 }
      const length = bytes.readInt32BE(end + 1)
      if (length < 4 || length > this.#bytesMax)
        throw new ProtocolViolation(`invalid message length ${length}`)
      const next = end + 1 + length
      if (next > bytes.length) return { end, neededBytes: next - end }
      end = next
    }
    return { end, neededBytes: MESSAGE_HEAD_BYTES }
  }
}

interface Span {
  /** End of what is complete. */
  readonly end: number
  /** Bytes that the rest needs to be complete, as far as that is known. */
  readonly neededBytes: number
}

function startupEnd(bytes: Buffer): Span {
  if (bytes.length < 4) return { end: 0, neededBytes: 4 }
  const length = bytes.readInt32BE(0)
  if (length < 8 || length > STARTUP_BYTES_MAX)
    throw new ProtocolViolation(`invalid length of startup packet: ${length}`)
  return bytes.length < length ? { end: 0, neededBytes: length } : { end: length, neededBytes: 0 }
}

/** Calls back for each message of a piece that `ClientMessages.push` returned. */
export function eachMessage(messages: Buffer, handle: (type: string, body: Buffer) => void): void {
  for (let at = 0; at < messages.length;) {
    const end = at + 1 + messages.readInt32BE(at + 1)
    handle(
      String.fromCharCode(messages[at] as number),
      messages.subarray(at + MESSAGE_HEAD_BYTES, end),
    )
    at = end
  }
}

export type StartupPacket =
  | { readonly kind: 'tls' }
  | { readonly kind: 'gss' }
  | { readonly kind: 'cancel'; readonly processId: number; readonly key: Buffer }
  | {
      readonly kind: 'startup'
      readonly major: number
      readonly minor: number
      readonly parameters: ReadonlyMap<string, string>
    }

const TLS_REQUEST = 80_877_103
const GSS_REQUEST = 80_877_104
const CANCEL_REQUEST = 80_877_102

/** @throws ProtocolViolation */
export function readStartupPacket(packet: Buffer): StartupPacket {
  const code = packet.readInt32BE(4)
  if (code === TLS_REQUEST) return { kind: 'tls' }
  if (code === GSS_REQUEST) return { kind: 'gss' }
  if (code === CANCEL_REQUEST) {
    if (packet.length < 16) throw new ProtocolViolation('invalid length of cancel request')
    return { kind: 'cancel', processId: packet.readInt32BE(8), key: packet.subarray(12) }
  }
  const [major, minor] = [code >>> 16, code & 0xffff]
  const parameters = new Map<string, string>()
  // Other versions have other packets.
  if (major !== 3) return { kind: 'startup', major, minor, parameters }
  for (let at = 8; packet[at] !== 0;) {
    const name = readText(packet, at)
    const value = readText(packet, name.end)
    parameters.set(name.text, value.text)
    at = value.end
  }
  return { kind: 'startup', major, minor, parameters }
}

/** Reads a text that ends in a zero byte. @throws ProtocolViolation */
export function readText(
  bytes: Buffer,
  start: number,
): { readonly text: string; readonly end: number } {
  const zero = bytes.indexOf(0, start)
  if (zero < 0) throw new ProtocolViolation('a text has no end')
  return { text: bytes.toString('utf8', start, zero), end: zero + 1 }
}
