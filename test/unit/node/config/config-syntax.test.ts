import { describe, expect, it } from 'vitest'
import { parseConfig } from '../../../../src/node/config/config-syntax.ts'

describe('parseConfig', () => {
  it.each([
    ['a:\u00a0b\n', '1:3: the line has a no-break space'],
    ['a:\n\u00a0\u00a0b: 1\n', '2:1: the line has a no-break space'],
    ['a: b\u00a0# c\n', '1:5: the line has a no-break space'],
    ['a: "b"\u00a0\n', '1:7: the line has a no-break space'],
    ['a: b\u200b\n', '1:5: the line has an invisible character'],
    ['a: “b”\n', '1:4: the line has the typographic quote'],
    ['a: b\ufffd\n', '1:5: the line is not valid UTF-8'],
  ])('names the character in %j', (text, message) => {
    expect(() => parseConfig(text, '/f', 'f')).toThrow(message)
  })

  it('keeps such characters in comments, in quotes and between words', () => {
    const { document } = parseConfig('#\u00a0\ufffd\na: "\u00a0"\nb: c\u00a0d\n', '/f', 'f')
    expect(document.toJS()).toEqual({ a: '\u00a0', b: 'c\u00a0d' })
  })
})
