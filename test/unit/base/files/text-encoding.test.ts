import { describe, expect, it } from 'vitest'
import { createDecoder, markedEncoding } from '../../../../src/base/files/text-encoding.ts'
import { decodeStoredSettings } from '../../../../src/node/config/retired/wide-text.ts'

const TEXT = 'id,név\n1,😀\n'

describe('text encodings', () => {
  it.each([
    ['utf-32le', ''],
    ['utf-32le', '\ufeff'],
    ['utf-32be', ''],
    ['utf-32be', '\ufeff'],
  ])('decodes %s after %j, byte by byte', (encoding, mark) => {
    const bytes = Buffer.from(
      Uint32Array.from(mark + TEXT, (letter) => letter.codePointAt(0) ?? 0).buffer,
    )
    if (encoding === 'utf-32be') bytes.swap32()
    expect(markedEncoding(bytes)).toBe(mark === '' ? undefined : encoding)
    expect(decodeStoredSettings(bytes)).toBe(TEXT)
    const decoder = createDecoder(encoding)
    const pieces = Array.from(bytes, (byte) => decoder.decode(Buffer.of(byte), { stream: true }))
    expect(pieces.join('')).toBe(TEXT)
    expect(() => createDecoder(encoding, { fatal: true }).decode(bytes.subarray(0, -1))).toThrow(
      encoding,
    )
    const invalid = Buffer.concat([bytes, Buffer.alloc(4, 0xff)])
    expect(() => createDecoder(encoding, { fatal: true }).decode(invalid)).toThrow(
      expect.objectContaining({ code: 'ERR_ENCODING_INVALID_ENCODED_DATA' }),
    )
    expect(createDecoder(encoding, { ignoreBOM: true }).decode(invalid)).toBe(
      `${mark}${TEXT}\ufffd`,
    )
  })

  it.each(['utf8', 'utf16le'] as const)(
    'decodes stored settings in %s with carriage returns',
    (encoding) => {
      expect(decodeStoredSettings(Buffer.from('\ufeff# a\r\rb: 1\r\n', encoding))).toBe(
        '# a\n\nb: 1\r\n',
      )
    },
  )
})
