/** Decodes the encodings of data files, including UTF-32, which the platform lacks. */
import { utf32be, utf32le } from 'iconv-lite/codecs'

export interface Decoder {
  readonly encoding: string
  decode(bytes?: Uint8Array, options?: { readonly stream?: boolean }): string
}

interface DecoderOptions {
  readonly fatal?: boolean
  readonly ignoreBOM?: boolean
}

/** A longer mark comes before one with which it begins. */
const MARKS = Object.entries({
  'utf-8': 'efbbbf',
  'utf-32le': 'fffe0000',
  'utf-32be': '0000feff',
  'utf-16le': 'fffe',
  'utf-16be': 'feff',
})

/** Works like `new TextDecoder`. @throws RangeError for an unknown label */
export function createDecoder(label: string, options: DecoderOptions = {}): Decoder {
  if (!/^utf-?32(?:le|be)?$/i.test(label)) return new TextDecoder(label, options)
  return utf32Decoder(/be$/i.test(label) ? 'utf-32be' : 'utf-32le', options)
}

/** Returns the encoding that a byte order mark names. */
export function markedEncoding(start: Buffer): string | undefined {
  return MARKS.find(([, mark]) => start.toString('hex', 0, 4).startsWith(mark))?.[0]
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
