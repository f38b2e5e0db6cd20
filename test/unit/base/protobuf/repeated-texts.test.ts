import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { RepeatedTexts } from '../../../../src/base/protobuf/repeated-texts.ts'

describe('repeated texts', () => {
  it('read the same as new ones, whatever came before', () => {
    const random = createRandom(7)
    const texts = new RepeatedTexts()
    const samples = ['', 'a', 'select 1', 'é', 'Ã©', '\u{1f9ed}', 'SELECT 1', '\0', 'café', 'cafes']
    for (let turn = 0; turn < 2_000; turn++) {
      const bytes = Buffer.from(`<${samples[Math.floor(random() * samples.length)]}>`)
      // Half of the time, a byte is changed to any other: often no valid UTF-8.
      if (random() < 0.5) bytes[Math.floor(random() * bytes.length)] = Math.floor(random() * 256)
      expect(texts.read(bytes, 1, bytes.length - 1)).toBe(
        bytes.toString('utf8', 1, bytes.length - 1),
      )
    }
  })

  it('are not mistaken for a text whose characters have the same codes as their bytes', () => {
    const texts = new RepeatedTexts()
    const bytes = Buffer.from('⌛🍜')
    const alike = Buffer.from(bytes.toString('latin1'))
    expect(texts.read(alike, 0, alike.length)).toBe(alike.toString())
    expect(texts.read(bytes, 0, bytes.length)).toBe('⌛🍜')
  })

  it('are one string', () => {
    const texts = new RepeatedTexts()
    let made = 0
    const bytes = Buffer.from('select 1')
    bytes.toString = (...range) => {
      made++
      return Buffer.prototype.toString.apply(bytes, range)
    }
    for (let turn = 0; turn < 3; turn++) expect(texts.read(bytes, 0, 8)).toBe('select 1')
    expect(made).toBe(1)
  })
})
