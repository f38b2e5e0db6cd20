/** Detects and decodes the encodings of text files, including UTF-32, which the platform lacks. */

export interface Decoder {
  readonly encoding: string
  decode(bytes?: Uint8Array, options?: { readonly stream?: boolean }): string
}

interface DecoderOptions {
  readonly fatal?: boolean
  readonly ignoreBOM?: boolean
}

/** So many first bytes show the encoding. */
const START_BYTES = 1024
const REPLACEMENT = 0xfffd

/** Works like `new TextDecoder`. @throws RangeError for an unknown label */
export function createDecoder(label: string, options: DecoderOptions = {}): Decoder {
  if (!/^utf-?32(?:le|be)?$/i.test(label)) return new TextDecoder(label, options)
  return new Utf32Decoder(/be$/i.test(label) ? 'utf-32be' : 'utf-32le', options)
}

/** Detects the encoding by a byte-order mark, or by the zeros of UTF-16 and UTF-32. */
export function encodingOfStart(bytes: Buffer): string | null {
  const start = bytes.subarray(0, START_BYTES)
  const offsets = Array.from({ length: Math.floor(start.length / 4) }, (_, index) => 4 * index)
  const isUtf32 = (codes: readonly number[]): boolean =>
    codes[0] === 0xfeff ||
    (codes.some((code) => code < 0x80) && codes.every((code) => code > 0 && isCharacter(code)))
  if (isUtf32(offsets.map((at) => start.readUInt32LE(at)))) return 'utf-32le'
  if (isUtf32(offsets.map((at) => start.readUInt32BE(at)))) return 'utf-32be'
  if (start[0] === 0xff && start[1] === 0xfe) return 'utf-16le'
  if (start[0] === 0xfe && start[1] === 0xff) return 'utf-16be'
  if (start[0] === 0xef && start[1] === 0xbb && start[2] === 0xbf) return 'utf-8'
  const [even = 0, odd = 0] = [0, 1].map(
    (parity) => start.filter((byte, at) => byte === 0 && at % 2 === parity).length,
  )
  if (odd > start.length / 5 && even === 0) return 'utf-16le'
  return even > start.length / 5 && odd === 0 ? 'utf-16be' : null
}

/** Decodes a settings file in UTF-8, UTF-16 or UTF-32. A lone carriage return ends a line. */
export function decodeSettings(bytes: Buffer): string {
  return createDecoder(encodingOfStart(bytes) ?? 'utf-8')
    .decode(bytes)
    .replaceAll(/\r+\n?/g, (ends) => (ends.endsWith('\n') ? '\r\n' : '\n'.repeat(ends.length)))
}

function isCharacter(code: number): boolean {
  return code <= 0x10ffff && (code < 0xd800 || code > 0xdfff)
}

class Utf32Decoder implements Decoder {
  readonly encoding: string
  readonly #isFatal: boolean
  #dropsMark: boolean
  /** The bytes of a character that the next chunk completes. */
  #rest: Buffer = Buffer.alloc(0)

  constructor(encoding: string, { fatal = false, ignoreBOM = false }: DecoderOptions) {
    this.encoding = encoding
    this.#isFatal = fatal
    this.#dropsMark = !ignoreBOM
  }

  decode(chunk: Uint8Array = new Uint8Array(), { stream = false } = {}): string {
    const bytes = Buffer.concat([this.#rest, chunk])
    const whole = bytes.subarray(0, bytes.length - (bytes.length % 4))
    if (this.encoding === 'utf-32be') whole.swap32()
    const units = Buffer.allocUnsafe(whole.length + 2)
    let end = 0
    for (let at = 0; at < whole.length; at += 4) {
      const code = whole.readUInt32LE(at)
      if (!isCharacter(code)) end = units.writeUInt16LE(this.#replacement(), end)
      else if (code > 0xffff) end += units.write(String.fromCodePoint(code), end, 'utf16le')
      else if (code !== 0xfeff || !this.#dropsMark) end = units.writeUInt16LE(code, end)
      this.#dropsMark = false
    }
    if (!stream && whole.length < bytes.length) end = units.writeUInt16LE(this.#replacement(), end)
    this.#rest = bytes.subarray(stream ? whole.length : bytes.length)
    return units.toString('utf16le', 0, end)
  }

  #replacement(): number {
    if (!this.#isFatal) return REPLACEMENT
    const error = new TypeError(`The text is not valid ${this.encoding}.`)
    throw Object.assign(error, { code: 'ERR_ENCODING_INVALID_ENCODED_DATA' })
  }
}
