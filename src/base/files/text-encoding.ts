/** Detects and decodes the encodings of data files, including UTF-32, which the platform lacks. */
import { utf32be, utf32le } from 'iconv-lite/codecs'
import { withLineFeeds } from './settings-text.ts'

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

/** Works like `new TextDecoder`. @throws RangeError for an unknown label */
export function createDecoder(label: string, options: DecoderOptions = {}): Decoder {
  if (!/^utf-?32(?:le|be)?$/i.test(label)) return new TextDecoder(label, options)
  return utf32Decoder(/be$/i.test(label) ? 'utf-32be' : 'utf-32le', options)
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

/** Decodes a stored configuration file, which may be UTF-16 or UTF-32 if 0.9.0 or older used it. */
export function decodeStoredSettings(bytes: Buffer): string {
  return withLineFeeds(createDecoder(encodingOfStart(bytes) ?? 'utf-8').decode(bytes))
}

function isCharacter(code: number): boolean {
  return code <= 0x10ffff && (code < 0xd800 || code > 0xdfff)
}

function utf32Decoder(
  encoding: 'utf-32le' | 'utf-32be',
  { fatal = false, ignoreBOM = false }: DecoderOptions,
): Decoder {
  const codec = encoding === 'utf-32le' ? utf32le : utf32be
  const decoder = codec.getDecoder({ fatal, stripBOM: !ignoreBOM })
  return {
    encoding,
    decode(bytes = new Uint8Array(), { stream = false } = {}) {
      try {
        return decoder.write(bytes) + (stream ? '' : (decoder.end() ?? ''))
      } catch (cause) {
        const error = new TypeError(`The text is not valid ${encoding}.`, { cause })
        throw Object.assign(error, { code: 'ERR_ENCODING_INVALID_ENCODED_DATA' })
      }
    },
  }
}
